// The archive has bases, each with all objects at one revision, and the changes of ranges of
// revisions. The objects at a revision are a base plus the changes since. Files may overlap, since
// nodes copy them from each other.

package import Basics
package import Datastore
package import Membership

/// A revision. After a recovery, the same number can stand for another change.
package struct ArchivePosition: Hashable, Comparable, Codable, Sendable {
  package var incarnation: UInt64
  package var revision: Revision

  package init(_ incarnation: UInt64, _ revision: Revision) {
    self.incarnation = incarnation
    self.revision = revision
  }

  /// The moment before this change.
  package var previous: ArchivePosition { Self(incarnation, max(1, revision) - 1) }

  package static func < (left: Self, right: Self) -> Bool {
    (left.incarnation, left.revision) < (right.incarnation, right.revision)
  }
}

/// The revisions after `after`, up to `through`. For a base, both are its revision.
package struct Extent: Hashable, Codable, Sendable {
  package var incarnation: UInt64
  package var after: Revision
  package var through: Revision
  /// The times of those two revisions as they are stored and sent, in milliseconds since 1970.
  package var from: Int64
  package var until: Int64

  package var startTime: Timestamp { Timestamp(milliseconds: from) }
  package var endTime: Timestamp { Timestamp(milliseconds: until) }
  package var start: ArchivePosition { .init(incarnation, after) }
  package var end: ArchivePosition { .init(incarnation, through) }

  package func has(_ position: ArchivePosition) -> Bool { start <= position && position <= end }

  /// Returns the extent that follows this one.
  package func next(through revision: Revision, at time: Int64) -> Extent {
    Extent(incarnation: incarnation, after: through, through: revision, from: until, until: time)
  }

  /// Grows by an extent that begins within this one.
  mutating func extend(by other: Extent) {
    guard other.through > through else { return }
    through = other.through
    until = other.until
  }
}

extension Extent {
  package init(baseAt position: ArchivePosition, time: Timestamp) {
    self.init(
      incarnation: position.incarnation, after: position.revision, through: position.revision,
      from: time.milliseconds, until: time.milliseconds)
  }
}

/// A file of the archive.
package struct Segment: Hashable, Codable, Sendable {
  package var extent: Extent
  package var size: Int

  package init(_ extent: Extent, size: Int) {
    self.extent = extent
    self.size = size
  }

  package var isBase: Bool { extent.after == extent.through }
  package var name: String {
    "\(extent.incarnation)-\(extent.after).\(isBase ? "base" : "changes")"
  }
}

/// The files of an archive, and what follows from their extents.
package struct Catalog: Equatable, Sendable {
  /// The changes after which a base is due. `kubectl --at` may have to expand all of them.
  private static let changesPerBase = 32 << 20

  /// In the order of their starts, a base before the changes after it.
  package private(set) var segments: [Segment] = []

  package init(_ segments: [Segment] = []) {
    self.segments = segments.sorted {
      ($0.extent.start, $0.extent.through) < ($1.extent.start, $1.extent.through)
    }
  }

  /// Adds a file, in place of one with its name.
  mutating func add(_ segment: Segment) {
    remove(segment)
    self = Catalog(segments + [segment])
  }

  mutating func remove(_ segment: Segment) {
    segments.removeAll { $0.extent.start == segment.extent.start && $0.isBase == segment.isBase }
  }

  package var size: Int { segments.reduce(0) { $0 + $1.size } }

  /// The stretches in which no change is missing. Between two of them is a gap.
  package var runs: [Extent] {
    var runs: [Extent] = []
    for segment in segments {
      if runs.last?.has(segment.extent.start) == true {
        runs[runs.count - 1].extend(by: segment.extent)
      } else {
        runs.append(segment.extent)
      }
    }
    return runs
  }

  /// Returns the base from which the objects at a position follow; nil if there is none.
  package func base(for position: ArchivePosition) -> Segment? {
    guard let run = runs.last(where: { $0.has(position) }) else { return nil }
    return segments.last { $0.isBase && run.has($0.extent.start) && $0.extent.start <= position }
  }

  static func changesUntilBase(after base: Segment, limit: Int) -> Int {
    // One from before a lower limit has to go soon, or it would push all older files out.
    max(base.size > limit / 3 ? 0 : base.size, min(limit / 16, changesPerBase))
  }

  package func needsBase(within limit: ArchiveLimit, at now: Timestamp) -> Bool {
    guard let head = runs.last?.end, let base = base(for: head) else { return true }
    let since = Catalog(segments.filter { $0.extent.end > base.extent.end }).size
    let isOld = now - base.extent.endTime > limit.age / 4
    return since > Self.changesUntilBase(after: base, limit: limit.bytes) || isOld && since > 0
  }

  /// Returns what stays. The oldest base goes together with the changes up to the next one, and
  /// the newest one always stays.
  package func kept(within limit: ArchiveLimit, at now: Timestamp) -> Catalog {
    var rest = self
    for next in segments where next.isBase {
      let older = rest.segments.filter { $0 != next && $0.extent.end <= next.extent.start }
      guard let until = older.map(\.extent.endTime).max() else { continue }
      guard rest.size > limit.bytes || now - until > limit.age else {
        break
      }
      rest.segments.removeAll { $0 != next && $0.extent.end <= next.extent.start }
    }
    return rest
  }

  /// Returns the files of a peer that close gaps or reach further back, the newest first. It leaves
  /// out those that would soon be dropped again.
  package func wanted(of peer: Catalog, within limit: ArchiveLimit, at now: Timestamp) -> [Segment]
  {
    guard let head = runs.last else { return [] }
    let runs = runs
    let missing = peer.segments.filter { segment in
      let extent = segment.extent
      if segment.isBase { return extent.end <= head.end && base(for: extent.start) == nil }
      return extent.start < head.start
        && !runs.contains { $0.has(extent.start) && $0.has(extent.end) }
    }
    var tighter = limit
    tighter.bytes = limit.bytes / 10 * 9
    let kept = Set(Catalog(segments + missing).kept(within: tighter, at: now).segments)
    return missing.filter(kept.contains).reversed()
  }
}

extension ArchiveLimit {
  /// The bytes that always stay free for the datastore.
  private static let reserve = 512 << 20

  /// Returns the limit on a disk that may be short of room. An archive below a hundredth of the
  /// disk does not give way to the kubelet, which would gain nothing.
  /// - Parameter used: what the archive takes now.
  /// - Parameter reserve: what the kubelet keeps free. The archive leaves a fifth more.
  package func onDisk(size: Int, free: Int, used: Int, reserve: DiskReserve) -> ArchiveLimit {
    let besideKubelet = max(size / 100, used + free - reserve.bytes(ofDisk: size) * 6 / 5)
    var limit = self
    limit.bytes = max(0, min(bytes, besideKubelet, used + free - Self.reserve))
    return limit
  }

  /// The largest base. Two of them must fit, with the changes between them.
  package var largestBase: Int { bytes / 3 }
}
