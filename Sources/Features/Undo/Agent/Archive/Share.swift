/// What can take too much of an archive: one object, or one namespace.
package enum Share: Hashable, Comparable, Sendable, CustomStringConvertible {
  case object(ObjectKey)
  case namespace(String)

  /// The part of a full archive beyond which it gives way to the others is one in so many.
  private var divisor: Int { if case .object = self { 4 } else { 2 } }

  package var description: String {
    switch self {
    case .object(let key): key.arguments
    case .namespace(let name): "the namespace \(name)"
    }
  }

  func has(_ key: ObjectKey) -> Bool {
    switch self {
    case .object(let own): key == own
    case .namespace(let name): key.parts.namespace == name
    }
  }

  /// Returns the stored bytes of each namespace in some blocks, and of the objects that stand out.
  static func usage(in blocks: [StoredBlock]) throws -> [Share: Int] {
    var sizes: [ObjectKey: Int] = [:]
    for block in blocks {
      let values = block.header.parts[2]
      for row in try block.table() where !row.range.isEmpty {
        sizes[row.change.key, default: 0] += row.range.count * values.size / values.expandedSize
      }
    }
    let total = sizes.values.reduce(0, +)
    var usage: [Share: Int] = [:]
    for (key, size) in sizes {
      if size > total / 16 { usage[.object(key)] = size }
      usage[.namespace(key.parts.namespace), default: 0] += size
    }
    // Every undo needs the objects of the whole cluster, like volumes.
    usage[.namespace("")] = nil
    return usage
  }

  /// Returns who has to give way in a full archive, and the base at which its history then begins;
  /// nil if nobody takes more than its part. An object goes before its namespace.
  static func excess(in catalog: Catalog, _ usage: [Segment: [Share: Int]], limit: Int) -> (
    share: Share, base: Segment
  )? {
    guard catalog.size > limit, let newest = catalog.segments.last(where: \.isBase) else {
      return nil
    }
    let totals = usage.values.reduce(into: [:]) { $0.merge($1, uniquingKeysWith: +) }
    for (share, total) in totals.sorted(by: { $0.key < $1.key }) where total > limit / share.divisor
    {
      var freed = 0
      for segment in catalog.segments {
        // A portion at a time, so that files are not written again in every round.
        if segment.isBase, freed > (segment == newest ? 0 : limit / 8) { return (share, segment) }
        if segment == newest { break }
        freed += usage[segment]?[share] ?? 0
      }
    }
    return nil
  }
}
