// When the archive is full, an object or namespace that takes more than its share loses its oldest
// values first. Its changes stay listed. Only then are the oldest files deleted.

import Basics
package import Datastore
import Platform

extension ArchiveWriter {
  /// Withholds old values until the archive fits, or nobody takes more than a share.
  /// - Returns: who has lost some.
  package mutating func trimShares(toFit limit: Int) throws -> Set<Share> {
    var trimmed: Set<Share> = []
    while catalog.size > limit {
      usage = try catalog.segments.reduce(into: [:]) { all, segment in
        all[segment] = try usage[segment] ?? Share.usage(in: reader.blocks(of: segment))
      }
      guard let (share, base) = Share.excess(in: catalog, usage, limit: limit) else { break }
      let size = catalog.size
      for segment in catalog.segments.prefix(while: { $0 != base })
      where usage[segment]?[share] != nil {
        try rewrite(segment) { block in
          // A file from a peer may reach beyond the base.
          try block.decoded().withholding {
            share.has($0.key)
              && ArchivePosition(block.extent.incarnation, $0.revision) <= base.extent.end
          }.encoded()
        }
      }
      try dropIdleBases(before: base, limit: limit)
      try joinSmallFiles(before: base)
      trimmed.insert(share)
      guard catalog.size < size else { break }
    }
    return trimmed
  }

  /// The withheld values have made bases due, each with the objects of all. One stays if it is the
  /// first in some hours, or if somebody's history begins there.
  private mutating func dropIdleBases(before end: Segment, limit: Int) throws {
    var previous: Segment?
    var changes = 0
    for segment in catalog.segments.prefix(while: { $0 != end }) {
      guard segment.isBase else {
        changes += segment.size
        continue
      }
      if let previous, changes <= Catalog.changesUntilBase(after: previous, limit: limit),
        segment.extent.startTime - previous.extent.startTime < Self.openTimeLimit,
        catalog.runs.contains(where: { $0.has(previous.extent.end) && $0.has(segment.extent.end) }),
        try reader.keys(in: previous, withheld: true).isDisjoint(
          with: reader.keys(in: segment, withheld: false))
      {
        try remove(segment)
      } else {
        previous = segment
        changes = 0
      }
    }
  }

  private mutating func joinSmallFiles(before end: Segment) throws {
    var group: [Segment] = []
    var size = 0
    for segment in catalog.segments.prefix(while: { $0 != end }) + [end] {
      let parts = try reader.blocks(of: segment).flatMap(\.header.parts)
      let expanded = parts.reduce(0) { $0 + $1.expandedSize }
      if segment.isBase || size + expanded > Block.usualSize
        || group.last?.extent.end != segment.extent.start
      {
        if group.count > 1 { try join(group) }
        group = []
        size = 0
      }
      guard !segment.isBase else { continue }
      group.append(segment)
      size += expanded
    }
  }

  /// Writes a base without the values of the largest namespace, or of the largest few.
  /// - Returns: false if the rest is still too large.
  package mutating func addPartialBase(_ extent: Extent, of store: Store, limit: Int) throws -> Bool
  {
    var sizes: [String: Int] = [:]
    _ = try store.range(Self.objects(at: extent)) { _, key, value in
      sizes[ObjectKey(archiving: key.array)?.parts.namespace ?? "", default: 0] +=
        Zlib.compress(value.array).count
    }
    let largest = sizes.filter { !$0.key.isEmpty && $0.value > limit / 8 }.sorted {
      $0.value > $1.value
    }
    var leftOut: Set<String> = []
    for (name, _) in largest.prefix(4) {
      leftOut.insert(name)
      if try addBase(extent, of: store, limit: limit, without: leftOut) { return true }
    }
    return false
  }

  /// Returns the namespaces whose values a base lacks because they are too large.
  package func namespaces(missingIn base: Segment) throws -> [String] {
    let whole = Set(try reader.keys(in: base, withheld: false).map(\.parts.namespace))
    let lacking = try reader.keys(in: base, withheld: true).filter {
      !$0.isSecret && forgotten[$0] == nil
    }
    return Set(lacking.map(\.parts.namespace)).subtracting(whole).sorted()
  }
}

extension ArchiveReader {
  fileprivate func keys(in base: Segment, withheld: Bool) throws -> Set<ObjectKey> {
    let rows = try blocks(of: base).flatMap { try $0.table() }
    return Set(rows.filter { $0.change.isWithheld == withheld }.map(\.change.key))
  }
}
