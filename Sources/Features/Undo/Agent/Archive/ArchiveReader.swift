package import Basics
package import Datastore
import Membership
import Platform

/// A moment of the objects' history.
package enum ObjectMoment: Sendable {
  case time(Timestamp)
  /// Kubernetes calls it `resourceVersion`.
  case revision(Revision)
}

/// Reads an archive. The agent may write to it meanwhile.
package struct ArchiveReader: Sendable {
  package let directory: String
  package let catalog: Catalog

  /// Reads the headers of all files.
  package init(directory: String) throws {
    let segments = try PathReader.names(in: directory).compactMap { name -> Segment? in
      guard let blocks = try BlockSource(path: "\(directory)/\(name)")?.blocks() else { return nil }
      return Segment(blocks).flatMap { $0.name == name ? $0 : nil }
    }
    self.init(directory: directory, Catalog(segments))
  }

  package init(directory: String, _ catalog: Catalog) {
    self.directory = directory
    self.catalog = catalog
  }

  func path(_ segment: Segment) -> String { "\(directory)/\(segment.name)" }

  func blocks(of segment: Segment) throws -> [StoredBlock] {
    guard let source = try BlockSource(path: path(segment)) else {
      throw DamagedArchive(path: path(segment))
    }
    let blocks = try source.blocks()
    guard Segment(blocks)?.extent.has(segment.extent.end) == true else { throw source.damage }
    return blocks
  }

  /// Returns blocks of a file for a peer: some megabytes of those that it lacks.
  /// - Parameter known: the peer has the changes up to this revision.
  /// - Parameter skipped: and so many blocks of a base.
  package func bytes(of segment: Segment, after known: Revision, skipping skipped: Int) throws
    -> [UInt8]
  {
    var bytes: [UInt8] = []
    for block in try blocks(of: segment).dropFirst(skipped) where block.extent.through > known {
      bytes += try block.verifiedBytes()
      if segment.isBase, bytes.count > Block.usualSize { break }
    }
    return bytes
  }

  // MARK: Changes

  /// Passes changes to `body`, the newest first, until it returns false. Those that lack one of the
  /// words may be left out.
  /// - Parameter isWanted: whether an extent can have any that matter.
  package func forEachChange(
    with words: [SearchWord], in isWanted: (Extent) -> Bool = { _ in true },
    _ body: (ArchivedChange) throws -> Bool
  ) throws {
    var unseen = ArchivePosition(.max, .max)
    let files = catalog.segments.filter { !$0.isBase && isWanted($0.extent) }
    for segment in files.sorted(by: { $0.extent.end > $1.extent.end }) {
      for block in try blocks(of: segment).reversed() where block.extent.start < unseen {
        // The newest file may have grown since the catalog was read.
        let last = min(unseen, segment.extent.end)
        unseen = min(last, block.extent.start)
        guard isWanted(block.extent), try block.mayHave(words) else { continue }
        for row in try block.table().reversed() where row.position <= last {
          guard try body(row) else { return }
        }
      }
    }
  }

  // MARK: Objects

  /// Returns the last change of each object that existed at a position.
  package func objects(
    at position: ArchivePosition, with words: [SearchWord] = [],
    where isWanted: (ObjectKey) -> Bool = { _ in true }
  ) throws -> [ArchivedChange] {
    guard let base = catalog.base(for: position) else {
      throw Failure("the archive lacks revision \(position.revision). \(reach)", .refused)
    }
    var last: [ObjectKey: ArchivedChange] = [:]
    let start = base.extent.start
    try forEachChange(with: words) {
      $0.end > start && $0.start < position
    } _: { row in
      let key = row.change.key
      if row.position <= position, isWanted(key), last[key] == nil { last[key] = row }
      return true
    }
    for block in try blocks(of: base) where try block.mayHave(words) {
      for row in try block.table() where last[row.change.key] == nil && isWanted(row.change.key) {
        last[row.change.key] = row
      }
    }
    return last.values.filter { $0.change.action != .deleted }
      .sorted { $0.change.key < $1.change.key }
  }

  /// Returns an object with its value; nil if it did not exist.
  package func object(_ key: ObjectKey, at position: ArchivePosition) throws -> ObjectChange? {
    let word = SearchWord.object(key.parts.resource, key.parts.name)
    return try objects(at: position, with: [word]) { $0 == key }.loaded().first
  }

  /// Returns the version that each change has replaced; nil where the archive lacks it.
  package func predecessors(of changes: [ArchivedChange]) throws -> [ArchivedChange?] {
    var found = [ArchivedChange?](repeating: nil, count: changes.count)
    let byBase = Dictionary(grouping: changes.indices) {
      catalog.base(for: changes[$0].position.previous)
    }
    for case (let base?, let places) in byBase {
      let keys = Set(places.map { changes[$0].change.key })
      let words =
        keys.count > 1 ? [] : keys.map { SearchWord.object($0.parts.resource, $0.parts.name) }
      let start = base.extent.start
      let end = places.map { changes[$0].position }.max() ?? start
      var versions: [ObjectKey: [ArchivedChange]] = [:]
      try forEachChange(with: words) {
        $0.end > start && $0.start < end
      } _: { row in
        if keys.contains(row.change.key) { versions[row.change.key, default: []].append(row) }
        return true
      }
      for row in try objects(at: start, with: words, where: keys.contains) {
        versions[row.change.key, default: []].append(row)
      }
      for place in places {
        found[place] = versions[changes[place].change.key]?.first {
          $0.position < changes[place].position
        }
      }
    }
    return found
  }

  // MARK: Moments

  /// The stretches for which the archive has all objects.
  private var completeRuns: [Extent] {
    catalog.runs.compactMap { run in
      var whole = catalog.segments.first { $0.isBase && run.has($0.extent.start) }?.extent
      whole?.extend(by: run)
      return whole
    }
  }

  /// Says which times the archive has.
  package var reach: String {
    let runs = completeRuns.map { "\($0.startTime.rfc3339) to \($0.endTime.rfc3339)" }
    return runs.isEmpty ? "It is empty" : "It has \(shortList(runs.reversed()))"
  }

  /// Returns the revision of a moment, and whether the last change before it has an exact time.
  /// - Parameter now: a time up to which the archive is known to have all changes.
  /// - Throws: `Failure` if it lies outside the archive, or in a gap.
  package func position(at moment: ObjectMoment, isWholeUntil now: Timestamp?) throws -> (
    position: ArchivePosition, isExact: Bool
  ) {
    var runs = completeRuns
    switch moment {
    case .revision(let revision):
      guard let run = runs.last(where: { ($0.after...$0.through).contains(revision) }) else {
        throw Failure("the archive lacks revision \(revision). \(reach)", .refused)
      }
      return (ArchivePosition(run.incarnation, revision), true)
    case .time(let time):
      if let now, let last = runs.indices.last {
        runs[last].until = max(runs[last].until, now.milliseconds)
      }
      if let run = runs.last(where: { $0.startTime <= time && time <= $0.endTime }) {
        return try position(at: time, in: run)
      }
      var place = "in a gap of"
      if runs.allSatisfy({ time > $0.endTime }) { place = "after the end of" }
      if runs.allSatisfy({ time < $0.startTime }) { place = "before" }
      throw Failure("\(time.rfc3339) lies \(place) the archive. \(reach)", .refused)
    }
  }

  private func position(at time: Timestamp, in run: Extent) throws -> (ArchivePosition, Bool) {
    var isExact = true
    let candidates = catalog.segments.filter { !$0.isBase && run.has($0.extent.end) }
    guard let segment = candidates.first(where: { $0.extent.endTime > time }) else {
      return (run.end, true)
    }
    var revision = segment.extent.through
    for row in try blocks(of: segment).flatMap({ try $0.table() }) {
      guard row.change.time <= time else {
        revision = row.change.revision - 1
        break
      }
      isExact = row.change.isTimeExact
    }
    return (ArchivePosition(run.incarnation, max(run.after, revision)), isExact)
  }
}

extension Segment {
  /// Returns nil unless the blocks are a whole base, or changes without a gap.
  init?(_ blocks: [StoredBlock]) {
    guard var extent = blocks.first?.extent, extent.after <= extent.through else { return nil }
    for block in blocks.dropFirst() {
      // A peer's block may begin before the file does.
      guard block.extent.start <= extent.end else { return nil }
      extent.extend(by: block.extent)
    }
    self.init(extent, size: blocks.reduce(0) { $0 + $1.header.blockSize })
    guard isBase == blocks.last?.header.endsBase else { return nil }
  }
}
