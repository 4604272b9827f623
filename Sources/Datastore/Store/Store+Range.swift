// Which records a range request gets, and in which order.

/// The records of an answer, without their content.
package struct Selection: Sendable {
  package var ids: [RecordID]
  package var summary = RangeSummary()
}

/// A range has more keys than the reader wants to look at.
package struct TooManyKeys: Error {}

extension Store {
  /// Passes the records that the request asks for to `visit`.
  /// - Throws: `StoreRefusal`, or an error of the disk.
  package func range(
    _ request: RangeRequest,
    _ visit: (RecordFields, _ key: Span<UInt8>, _ value: Span<UInt8>) throws -> Void
  ) throws -> RangeSummary {
    let selection = try select(request)
    for id in selection.ids { try withExistingRecord(at: id, visit) }
    return selection.summary
  }

  /// Finds the records that the request asks for.
  /// - Parameters:
  ///   - known: The number of keys in the range, if an earlier page has counted them.
  ///   - maxKeys: How many keys it may look at.
  /// - Throws: `TooManyKeys`, `StoreRefusal`, or an error of the disk.
  package func select(
    _ request: RangeRequest, count known: Int? = nil, maxKeys: Int = .max
  ) throws -> Selection {
    if let refusal = refusal(toReadAt: request.revision) { throw refusal }
    let revision = request.revision == 0 ? self.revision : request.revision
    let limit = request.limit > 0 ? request.limit : .max
    let wanted = request.onlyCounts ? 0 : request.isInOrderOfKeys ? limit : .max
    var ids = [RecordID]()
    var count = 0
    var seen = 0
    try forEachKey(in: request.keys) { _, pointer in
      seen += 1
      guard seen <= maxKeys else { throw TooManyKeys() }
      guard let id = try id(pointer, at: revision) else { return true }
      count += 1
      if count <= wanted { ids.append(id) }
      return count <= wanted || known == nil
    }
    var selection = Selection(ids: ids)
    selection.summary.count = known ?? count
    selection.summary.hasMore = count > limit && !request.onlyCounts
    guard !request.isInOrderOfKeys else { return selection }
    let arranged = try arrange(ids, for: request)
    selection.ids = Array(arranged.prefix(limit))
    selection.summary.hasMore = arranged.count > limit
    return selection
  }

  /// Filters and sorts records, which are in the order of their keys. No value stays in memory.
  private func arrange(_ ids: [RecordID], for request: RangeRequest) throws -> [RecordID] {
    var ranked: [(id: RecordID, rank: UInt64)] = []
    for (place, id) in ids.enumerated() where request.modified.contains(id.revision) {
      var rank = request.order?.field == .modified ? id.revision : UInt64(place)
      if request.created != 0...Revision.max || [.version, .created].contains(request.order?.field)
      {
        guard let fields = try fields(at: id) else { throw DamagedStore(missing: id) }
        guard request.created.contains(fields.created) else { continue }
        if request.order?.field == .version { rank = fields.version }
        if request.order?.field == .created { rank = fields.created }
      }
      ranked.append((id, rank))
    }
    guard let order = request.order else { return ranked.map(\.id) }
    try ranked.sort { left, right in
      let (first, second) = order.isDescending ? (right, left) : (left, right)
      guard order.field == .value else { return first.rank < second.rank }
      var precedes = false
      try withExistingRecord(at: first.id) { _, _, own in
        try withExistingRecord(at: second.id) { precedes = own.compare(to: $2) < 0 }
      }
      return precedes
    }
    return ranked.map(\.id)
  }

  func withExistingRecord(
    at id: RecordID, _ body: (RecordFields, _ key: Span<UInt8>, _ value: Span<UInt8>) throws -> Void
  ) throws {
    if try !withRecord(at: id, body) { throw DamagedStore(missing: id) }
  }

  /// Returns this state for a reader on another thread. Later flushes and compactions do not change
  /// it. It has no leases, and holds space on the disk for as long as it exists.
  package func snapshot() throws -> Store {
    var snapshot = self
    snapshot.disk = try disk.snapshot()
    snapshot.leases = [:]
    snapshot.changedLeases = []
    return snapshot
  }
}

extension RangeRequest {
  /// Whether it asks for the first keys of its range, so that no record has to be read to choose.
  package var isInOrderOfKeys: Bool {
    (order == nil || order == Order(.key, isDescending: false)) && modified == 0...Revision.max
      && created == 0...Revision.max
  }
}
