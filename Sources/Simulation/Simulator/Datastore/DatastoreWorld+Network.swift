// The links between simulated nodes, and their disks.

import Datastore
import Raft
import Replication

extension DatastoreWorld {
  // MARK: Messages

  /// Sends a message over a link, which keeps the order.
  func send(_ message: Message, from place: Int) {
    guard let target = self.place(of: message.to), target != place else { return }
    count("messages")
    guard isLinked(place, target) else { return reportLoss(of: message, to: place) }
    if case .snapshot(let snapshot) = message.body {
      if !snapshot.configuration.contains(message.to) {
        fail("\(place + 1) sends \(target + 1) a snapshot without it")
      }
      return sendSnapshot(message, from: place, to: target)
    }
    transmit(from: place, to: target) { [unowned self] in deliver(message, to: target) }
    guard faultsGoOn, dice.chance(percent: 1) else { return }
    // An older link delivers the message late, once more, while both processes still run.
    let starts = nodes[place].starts
    after(dice.below(second), on: target) { [unowned self] in
      if nodes[place].starts == starts { deliver(message, to: target) }
    }
  }

  func send(_ note: DatastoreNote, from place: Int, to peer: PeerID) {
    guard let target = self.place(of: peer), isLinked(place, target) else { return }
    let bytes = DatastoreFrame.note(altered(note, for: target)).encoded()
    transmit(from: place, to: target) { [unowned self] in
      guard case .note(let note) = try? DatastoreFrame(decoding: bytes) else {
        return fail("a note of \(place + 1) cannot be read")
      }
      self.note("\(place + 1)->\(target + 1) note at \(note.applied.place.index)")
      input(.note(note, from: nodes[place].id), to: target)
    }
  }

  private func isLinked(_ place: Int, _ target: Int) -> Bool {
    links[place][target].isUp && world?.network.isCut(place, target) != true
  }

  private func transmit(from place: Int, to target: Int, _ arrive: @escaping () -> Void) {
    let isSlow = faultsGoOn && dice.chance(percent: 2)
    let delay = 100_000 + dice.time(upTo: isSlow ? 400 * millisecond : 3 * millisecond)
    let arrival = max(links[place][target].lastArrival + 1, now + delay)
    links[place][target].lastArrival = arrival
    let breaks = links[place][target].breaks
    after(arrival - now) { [unowned self] in
      if links[place][target].breaks == breaks { arrive() }
    }
  }

  private func deliver(_ message: Message, to place: Int) {
    guard nodes[place].replica != nil else { return }
    note(
      "\((self.place(of: message.from) ?? -1) + 1)->\(place + 1) \(message.term) "
        + String(describing: message.body).prefix(150))
    let delivered = bug == .renumbersRequests ? renumbered(message, at: place) : message
    input(.message(delivered), to: place)
  }

  private func reportLoss(of message: Message, to place: Int) {
    guard case .snapshot = message.body else { return }
    after(millisecond, on: place) { [unowned self] in
      input(.snapshotReported(message.to, failed: true), to: place)
    }
  }

  /// Copies the records that the sender has flushed.
  private func sendSnapshot(_ message: Message, from place: Int, to target: Int) {
    let copy = nodes[place].records.state
    let breaks = links[place][target].breaks
    count("snapshots")
    after(millisecond + dice.time(upTo: 400 * millisecond), on: place) { [unowned self] in
      let isLost = nodes[target].replica == nil || links[place][target].breaks != breaks
      if !isLost, let position = try? DatastorePosition(decoding: copy.position) {
        var message = message
        message.body = .snapshot(Snapshot(position))
        nodes[target].arrivedCopies[position.index] = copy
        deliver(message, to: target)
      }
      input(.snapshotReported(message.to, failed: isLost), to: place)
    }
  }

  /// Breaks the links between two nodes, which loses all messages on their way.
  func breakLink(_ first: Int, _ second: Int, for duration: UInt64) {
    count("breaks")
    for (place, other) in [(first, second), (second, first)] {
      links[place][other].breaks += 1
      links[place][other].isUp = false
      let breaks = links[place][other].breaks
      let noticed = dice.below(duration + 1)
      after(noticed, on: place) { [unowned self] in
        input(.linkClosed(nodes[other].id), to: place)
      }
      after(duration + millisecond) { [unowned self] in
        if links[place][other].breaks == breaks { links[place][other].isUp = true }
      }
    }
  }

  // MARK: Disks

  /// Starts to write everything that waits, unless a write is under way.
  func write(_ place: Int) {
    guard !nodes[place].isWriting, let first = nodes[place].jobs.first else { return }
    if findsDiskFull(place) {
      nodes[place].isWriting = true
      return after(second, on: place) { [unowned self] in
        nodes[place].isWriting = false
        write(place)
      }
    }
    let installed = nodes[place].replica?.position.index
    if let snapshot = first.snapshot, snapshot.index != installed {
      return install(snapshot, place)
    }
    let jobs = nodes[place].jobs.prefix { $0.snapshot.map { $0.index == installed } ?? true }
    let syncs = jobs.contains(where: \.mustSync)
    if bug == .acknowledgesBeforeWriting || !syncs {
      acknowledge(jobs, place)
      after(0, on: place) { [unowned self] in run(place) }
    }
    nodes[place].isWriting = true
    let finish = { [unowned self] in
      nodes[place].jobs.removeFirst(jobs.count)
      nodes[place].isWriting = false
      for job in jobs { nodes[place].log.write(job, bug) }
      if bug != .acknowledgesBeforeWriting, syncs { acknowledge(jobs, place) }
      run(place)
      write(place)
    }
    if syncs { sync(place, then: finish) } else { after(0, on: place, finish) }
  }

  private func acknowledge(_ jobs: ArraySlice<AppendJob>, _ place: Int) {
    for job in jobs {
      for message in job.released { send(message, from: place) }
      nodes[place].replica?.step(.appended(job.ack), at: instant)
    }
  }

  /// Replaces the records of a node with those of a snapshot. The log follows with its next write.
  private func install(_ snapshot: Snapshot, _ place: Int) {
    guard let copy = nodes[place].arrivedCopies.removeValue(forKey: snapshot.index) else {
      return fail("\(place + 1) restores \(snapshot.index), which never arrived")
    }
    nodes[place].isWriting = true
    after(dice.time(upTo: 100 * millisecond), on: place) { [unowned self] in
      note("\(place + 1) restores \(snapshot.index)")
      count("restored")
      let records = SimulatedRecords(copy)
      nodes[place].records = records
      nodes[place].isWriting = false
      nodes[place].isFlushing = false
      do {
        nodes[place].replica?.restore(
          try Store(disk: records, summary: copy.summary),
          at: try DatastorePosition(decoding: copy.position))
      } catch {
        fail("\(place + 1) cannot restore \(snapshot.index): \(error)")
      }
      compareAll(place)
      write(place)
    }
  }

  /// Writes the records of a node to its disk, and trims its log.
  func flush(_ place: Int) {
    guard !nodes[place].isFlushing, !nodes[place].isInstalling,
      let position = nodes[place].replica?.storedPosition,
      let flush = nodes[place].replica?.takeFlush()
    else { return }
    nodes[place].isFlushing = true
    let records = nodes[place].records
    after(dice.time(upTo: 100 * millisecond), on: place) { [unowned self] in
      // A snapshot may have replaced the records.
      guard nodes[place].records === records else { return }
      if findsDiskFull(place) || faultsGoOn && dice.chance(percent: 10) {
        nodes[place].replica?.retryFlush(flush)
        nodes[place].isFlushing = false
        return
      }
      count("flushes")
      records.write(flush, at: position)
      nodes[place].log.store(Snapshot(position), keeping: keptEntries + dice.below(40))
      if dice.chance(percent: 50) { records.clean() }
      after(dice.time(upTo: 20 * millisecond), on: place) { [unowned self] in
        guard nodes[place].records === records else { return }
        nodes[place].replica?.flushed(flush)
        nodes[place].isFlushing = false
      }
    }
  }
}

extension Snapshot {
  init(_ position: DatastorePosition) {
    self.init(
      index: position.index, term: position.term, configuration: position.configuration)
  }
}
