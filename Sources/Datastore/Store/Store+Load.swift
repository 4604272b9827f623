// How the store becomes a copy of another one, part by part.

extension Store {
  /// Whether a copy is being loaded, or waited for. All other requests are refused until then.
  package var isLoading: Bool { copy != 0 }

  /// The number that stands for a copy of which nothing was loaded yet. No copy has it.
  package static let awaitedCopy: UInt64 = 1

  /// Whether the store refuses clients until an operator has loaded a copy.
  package var awaitsCopy: Bool { copy == Self.awaitedCopy }

  mutating func load(_ part: LoadRequest) throws -> StoreResult {
    if let refusal = refusal(of: part) { return .refused(refusal) }
    if part.isFirst { begin(part.copy) }
    for lease in part.leases where leases[lease.id] == nil {
      leases[lease.id] = Lease(terms: LeaseLifetime(seconds: lease.seconds))
      changedLeases.insert(lease.id)
    }
    var writer = Writer(revision: revision)
    // A client that got no answer sends a part again, and the store may have it already.
    for record in part.records where record.id.revision > revision {
      if record.id.revision > writer.revision { writer = Writer(revision: record.id.revision) }
      try write(
        record.key, record.value, created: record.fields.created, version: record.fields.version,
        lease: record.fields.lease, after: try newest(of: record.key), &writer)
    }
    finish(writer)
    if part.revision > 0 {
      revision = max(revision, part.revision, compacted)
      compacted = revision
      copy = 0
    }
    return .loaded
  }

  private func refusal(of part: LoadRequest) -> StoreRefusal? {
    if part.isFirst {
      if !isLoading, !part.replacesKeys, keyCount > 0 { return .hasKeys }
    } else if part.copy != copy {
      return .wrongPart
    }
    let before = part.isFirst ? 0 : revision
    if let first = part.records.first, let last = part.records.last, first.id.revision <= before,
      last.id.revision > before
    {
      return .wrongPart
    }
    let granted = Set(part.leases.map(\.id))
    let hasAllLeases = part.records.allSatisfy { record in
      let lease = record.fields.lease
      return lease == 0 || granted.contains(lease) || !part.isFirst && leases[lease] != nil
    }
    return hasAllLeases ? nil : .leaseNotFound
  }

  /// Removes everything.
  private mutating func begin(_ number: UInt64) {
    // Clients that know the replaced records must read everything again, so the copy gets a
    // revision after theirs if its own is lower.
    if !isLoading, revision > 1 { compacted = revision + 1 }
    revision = 0
    copy = number
    keyCount = 0
    digest = 0
    recent = RecentRecords()
    leases = [:]
    changedLeases = []
    disk = NoDurableRecords()
    replacements += 1
  }
}
