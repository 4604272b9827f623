// The disk queue. As in the real log writer, one transaction writes all waiting jobs.

import Membership
import Raft
import Replication

extension World {
  func submit(_ job: AppendJob, of node: SimulatedNode) {
    invariants.queued(job, by: node)
    node.host.waiting.append(job)
    startWriting(node)
  }

  private func startWriting(_ node: SimulatedNode) {
    guard node.host.writing.isEmpty, !node.host.waiting.isEmpty, !node.host.isStalled else {
      return
    }
    node.host.writing = node.host.waiting
    node.host.waiting = []
    guard node.host.writing.contains(where: \.mustSync) else {
      // Without a sync, a job is done as soon as the disk is free.
      return schedule(.diskDone, at: node, after: 5 * microsecond)
    }
    var time = node.dice.between(options.diskTime.lowerBound, options.diskTime.upperBound)
    if node.dice.chance(perMillion: 2_000) {
      time += node.dice.spread(millisecond, 200 * millisecond)
    }
    if node.diskSlowUntil > now { time += node.dice.spread(50 * millisecond, 2 * second) }
    // A new term or vote also goes into the vote file, and into a transaction of LMDB.
    let stored = node.disk.synced.hardState
    let changesVote = node.host.writing.compactMap(\.hardState).contains {
      ($0.term, $0.vote) != (stored.term, stored.vote)
    }
    time += node.lastingSyncTime * (changesVote ? 3 : 1)
    schedule(.diskDone, at: node, after: time)
    if injectsFaults, node.dice.chance(perMillion: options.crashAtWriteRate) {
      schedule(.crash, at: node, after: node.dice.below(time + 2 * millisecond))
    }
  }

  func diskDone(_ node: SimulatedNode) throws(Violation) {
    let jobs = node.host.writing
    if node.diskHangsUntil > now, jobs.contains(where: \.mustSync) {
      return schedule(.diskDone, at: node, after: 100 * millisecond)
    }
    node.host.writing = []
    if node.diskFullUntil > now { return stall(node, jobs) }
    if let memory = node.host.unstoredPeerRecords.take() { node.peerRecords = memory }
    // A new commit index alone needs no sync: the next one makes it durable.
    let syncs = jobs.contains(where: \.mustSync)
    if options.plantedBug == .acknowledgesBeforeSync {
      node.host.unsynced += jobs
      schedule(.syncedLate, at: node, after: node.dice.between(millisecond, 500 * millisecond))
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
    if options.plantedBug != .dropsWhenFull { node.host.waiting = jobs + node.host.waiting }
    node.host.isStalled = true
    post(.disk(full: true), to: node)
    schedule(.diskRetry, at: node, after: second)
  }

  func diskRetry(_ node: SimulatedNode) {
    node.host.isStalled = false
    post(.disk(full: false), to: node)
    startWriting(node)
  }

  func syncLate(_ node: SimulatedNode) {
    for job in node.host.unsynced { _ = node.disk.sync(job) }
    node.host.unsynced = []
  }
}
