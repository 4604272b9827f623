// Applies committed entries, and answers those who wait for them.

import Basics
import Datastore
import Raft

extension DatastoreReplica {
  mutating func apply(_ entries: [Entry]) {
    guard let last = entries.last else { return }
    for entry in entries where entry.index > position.index {
      do {
        try apply(entry)
      } catch {
        return halt("entry \(entry.index) of the datastore cannot be applied: \(error)")
      }
      position.index = entry.index
      position.term = entry.term
      comparison.record(appliedObjects)
    }
    stepRaft(.applied(last.index))
  }

  private mutating func apply(_ entry: Entry) throws {
    switch try DatastoreEntry(decoding: entry.payload) {
    case .none: if let change = entry.change { try apply(change) }
    case .roles(let index):
      // A leader that knew older roles must not undo a later change.
      guard let change = entry.change, index >= position.rolesIndex else { return }
      try apply(change)
      position.rolesIndex = index
      position.isSettled = change.steps.allSatisfy { if case .update = $0 { true } else { false } }
    case .session(let session, let nonce):
      position.sessions[session] = .init(id: entry.index)
      guard session == node else { return }
      if nonce == self.nonce {
        submissions.opened(session: entry.index, at: now)
      } else {
        // An earlier start of this node asked for it, and the entry arrived late.
        submissions.close()
      }
    case .requests(let batch): try apply(batch)
    case .endedLeases(let leases):
      for lease in leases {
        _ = try store.apply(.revokeLease(lease.id, renewals: lease.renewals))
        endingLeases.remove(lease.id)
        if store.leases[lease.id] == nil { leaseStarts[lease.id] = nil }
      }
    }
  }

  private mutating func apply(_ change: ConfigurationChange) throws {
    let known = position.configuration.members
    position.configuration = try raft.apply(change)
    // The next step of a change of roles need not wait.
    if nextRolesCheck != .distantFuture { nextRolesCheck = now }
    // A new member can only take a copy of the records that names it.
    if isLeader, !position.configuration.members.allSatisfy(known.contains) {
      effects.needsFlush = true
    }
    for case .remove(let member) in change.steps {
      peers.promises[member] = nil
      forget(member)
    }
    for member in position.sessions.keys where !position.configuration.contains(member) {
      position.sessions[member] = nil
      if member == node { submissions.close() }
    }
  }

  private mutating func apply(_ batch: RequestBatch) throws {
    let isOwn = batch.node == node && batch.session == submissions.session
    guard let session = position.sessions[batch.node], session.id == batch.session,
      batch.first <= session.last + 1
    else {
      // An earlier batch was lost on its way.
      if isOwn { submissions.mustResend = true }
      return
    }
    let known = Int(clamping: session.last + 1 - batch.first)
    guard known < batch.requests.count else { return }
    for request in batch.requests[known...] {
      let number = (position.sessions[batch.node]?.last ?? 0) + 1
      position.sessions[batch.node]?.last = number
      let caller = isOwn ? submissions.applied(number, at: now) : nil
      guard let kind = request.kind else { continue }
      let outcome = try apply(kind, request.bytes, isWanted: caller != nil)
      if let caller { effects.answers.append((caller, outcome)) }
    }
  }

  private mutating func apply(
    _ kind: RequestKind, _ bytes: ArraySlice<UInt8>, isWanted: Bool
  ) throws -> StoreAnswer {
    let request: StoreRequest
    do throws(MalformedMessage) {
      request = try StoreRequest(kind, bytes)
    } catch {
      // It is malformed on every node, so it changes nothing anywhere.
      return .malformed(error.description)
    }
    let result = try store.apply(request, returnsRecords: isWanted)
    switch (request, result) {
    case (.grantLease(let id, _), .lease), (.renewLease(let id), .lease): leaseStarts[id] = now
    case (.revokeLease(let id, _), .lease): leaseStarts[id] = nil
    case (.load, .loaded):
      leaseStarts = Dictionary(uniqueKeysWithValues: store.leases.keys.map { ($0, now) })
    default: break
    }
    return .result(result, at: store.revision)
  }
}
