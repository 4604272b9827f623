// The disk queue. As in the real log writer, one transaction writes all waiting jobs.

import Membership
import Raft
import Replication
import Schema

extension World {
  func submit(_ job: AppendJob, of node: SimulatedNode) {
    invariants.queued(job, by: node)
    node.waiting.append(job)
    startWriting(node)
  }

  private func startWriting(_ node: SimulatedNode) {
    guard node.writing.isEmpty, !node.waiting.isEmpty, !node.isStalled else { return }
    node.writing = node.waiting
    node.waiting = []
    guard node.writing.contains(where: \.mustSync) else {
      // Without a sync, a job is done as soon as the disk is free.
      return schedule(.diskDone(node.index, boot: node.boot), after: 5 * microsecond)
    }
    var time = node.dice.between(options.diskTime.lowerBound, options.diskTime.upperBound)
    if node.dice.chance(perMillion: 2_000) {
      time += node.dice.spread(millisecond, 200 * millisecond)
    }
    if node.diskSlowUntil > now { time += node.dice.spread(50 * millisecond, 2 * second) }
    schedule(.diskDone(node.index, boot: node.boot), after: time)
    if injectsFaults, node.dice.chance(perMillion: options.crashAtWriteRate) {
      schedule(.crash(node.index, boot: node.boot), after: node.dice.below(time + 2 * millisecond))
    }
  }

  func diskDone(_ node: SimulatedNode, boot: Int) throws(Violation) {
    guard node.boot == boot else { return }
    let jobs = node.writing
    node.writing = []
    if node.diskFullUntil > now { return stall(node, jobs) }
    if let memory = node.unstoredPeerRecords {
      node.peerRecords = memory
      node.unstoredPeerRecords = nil
    }
    // A new commit index alone needs no sync: the next one makes it durable.
    let syncs = jobs.contains(where: \.mustSync)
    if options.plantedBug == .acknowledgesBeforeSync {
      node.unsynced += jobs
      schedule(
        .syncedLate(node.index, boot: boot),
        after: node.dice.between(millisecond, 500 * millisecond))
    }
    for job in jobs {
      let fits =
        syncs && options.plantedBug != .acknowledgesBeforeSync
        ? node.disk.write(job) : node.disk.show(job)
      guard fits else {
        throw Violation(.logMatching, "\(node.name) is given entries that leave a gap in its log")
      }
      try invariants.wrote(node, job.entries, job.hardState)
      // Checked here, because a later job of the same transaction may replace the entries that this
      // message rests on.
      for message in job.released { try invariants.sent(message, by: node) }
    }
    for job in jobs {
      if options.plantedBug != .releasesEarly {
        for message in job.released {
          try send(.init(to: NodeID(message.to), frame: .raft(message)), from: node, judged: true)
        }
      }
      post(.appended(job.ack), to: node)
    }
    startWriting(node)
  }

  /// Puts the jobs back in order and retries, because the disk has no space and wrote nothing.
  private func stall(_ node: SimulatedNode, _ jobs: [AppendJob]) {
    if options.plantedBug != .dropsWhenFull { node.waiting = jobs + node.waiting }
    node.isStalled = true
    post(.disk(full: true), to: node)
    schedule(.diskRetry(node.index, boot: node.boot), after: second)
  }

  func diskRetry(_ node: SimulatedNode, boot: Int) {
    guard node.boot == boot else { return }
    node.isStalled = false
    post(.disk(full: false), to: node)
    startWriting(node)
  }

  func syncLate(_ node: SimulatedNode, boot: Int) {
    guard node.boot == boot, !node.unsynced.isEmpty else { return }
    for job in node.unsynced { _ = node.disk.sync(job) }
    node.unsynced = []
  }
}
