// The answer to a range request in etcd's format. It is made part by part, so that its size does
// not matter for the memory.

/// An answer whose size is known, and whose records are still in the store.
package struct RangeAnswer: Sendable {
  private let store: Store
  private let omitsValues: Bool
  private var ids: ArraySlice<RecordID>
  private var head: ProtobufWriter?
  /// The bytes that no part has had yet.
  package private(set) var remaining: Int
  /// The keys after the last one of this answer, and their number; nil if there is no next page.
  package private(set) var rest: (keys: KeyRange, count: Int)?

  /// - Parameter store: Must not change before the last part is made.
  package init(
    to request: RangeRequest, _ selection: Selection, from store: Store, header: ResponseHeader
  ) throws {
    (self.store, omitsValues, ids) = (store, request.omitsValues, selection.ids[...])
    var head = ProtobufWriter()
    head.add(header)
    head.add(selection.summary)
    (self.head, remaining) = (head, head.bytes.count)
    for id in ids {
      guard var outline = try store.outline(at: id) else { throw DamagedStore(missing: id) }
      if omitsValues { outline.valueSize = 0 }
      remaining += ProtobufWriter.size(ofField: ProtobufWriter.size(of: outline))
    }
    guard selection.summary.hasMore, request.isInOrderOfKeys, let last = ids.last else { return }
    var next: Key = []
    try store.withExistingRecord(at: last) { _, key, _ in next = key.array + [0] }
    rest = (KeyRange(next, end: request.keys.end ?? [0]), selection.summary.count - ids.count)
  }

  /// Returns the next bytes: whole records, until `size` bytes of the store are read.
  package mutating func nextPart(reading size: Int) throws -> [UInt8] {
    var writer = head.take() ?? ProtobufWriter()
    writer.reserveCapacity(min(remaining, size + size / 8) + 16)
    let (empty, omitsValues) = ([UInt8](), omitsValues)
    var read = 0
    while read < size, let id = ids.popFirst() {
      try store.withExistingRecord(at: id) { fields, key, value in
        read += key.count + value.count + 32
        writer.addRecord(2, fields, key, omitsValues ? empty.span : value)
      }
    }
    remaining -= writer.bytes.count
    return writer.bytes
  }
}
