// The answer to a range request in etcd's format. It is made part by part, so that its size does
// not matter for the memory.

/// An answer whose size is known, and whose records are still in the store.
package struct RangeAnswer: Sendable {
  private let store: Store
  private let omitsValues: Bool
  private var ids: ArraySlice<RecordID>
  /// The first bytes of the answer.
  package private(set) var beginning: [UInt8] = []
  /// The bytes that no part has had yet.
  package private(set) var remaining = 0
  /// The keys after the last one of this answer, and their number; nil if there is no next page.
  package private(set) var rest: (keys: KeyRange, count: Int)?

  /// - Parameters:
  ///   - store: Must not change before the last part is made.
  ///   - size: About how many bytes of the store to read for the beginning. Most answers end there,
  ///     and their records need not be measured.
  package init(
    to request: RangeRequest, _ selection: Selection, from store: Store, header: ResponseHeader,
    reading size: Int
  ) throws {
    self.store = store
    omitsValues = request.omitsValues
    ids = selection.ids[...]
    var writer = ProtobufWriter()
    writer.add(header)
    writer.add(selection.summary)
    try addRecords(to: &writer, reading: size)
    beginning = writer.bytes
    for id in ids {
      guard var outline = try store.outline(at: id) else { throw DamagedStore(missing: id) }
      if omitsValues { outline.valueSize = 0 }
      remaining += ProtobufWriter.size(ofField: ProtobufWriter.size(of: outline))
    }
    guard selection.summary.hasMore, request.isInOrderOfKeys, let last = selection.ids.last else {
      return
    }
    var next: Key = []
    try store.withExistingRecord(at: last) { _, key, _ in next = key.array + [0] }
    rest = (
      KeyRange(next, end: request.keys.end ?? [0]), selection.summary.count - selection.ids.count
    )
  }

  /// Returns the next bytes after the beginning: whole records, until `size` bytes are read.
  package mutating func nextPart(reading size: Int) throws -> [UInt8] {
    var writer = ProtobufWriter()
    beginning = []
    try addRecords(to: &writer, reading: size)
    remaining -= writer.bytes.count
    return writer.bytes
  }

  private mutating func addRecords(to writer: inout ProtobufWriter, reading size: Int) throws {
    let empty = [UInt8]()
    let omitsValues = omitsValues
    var read = 0
    while read < size, let id = ids.popFirst() {
      let left = ids.count + 1
      try store.withExistingRecord(at: id) { fields, key, value in
        let sent = omitsValues ? empty.span : value
        // The others are probably as large as the first.
        if read == 0 {
          writer.reserveCapacity(min(size, left * (key.count + sent.count + 64)) + 2048)
        }
        read += key.count + value.count + 32
        writer.addRecord(2, fields, key, sent)
      }
    }
  }
}
