// How entries count toward limits.

extension Entry {
  /// The bytes that an entry's size adds to its payload, so that limits also bound empty entries.
  static let overhead = 16
}

extension Collection<Entry> {
  var payloadBytes: Int { reduce(0) { $0.addingSaturated($1.payload.count) } }

  /// Returns the longest prefix within a size. It always has the first entry, because a large entry
  /// would otherwise block the log.
  func prefix(fitting maxSize: Int) -> SubSequence {
    var size = 0
    let excess = indices.first { position in
      size = size.addingSaturated(self[position].payload.count + Entry.overhead)
      return size > maxSize && position != startIndex
    }
    return self[..<(excess ?? endIndex)]
  }
}
