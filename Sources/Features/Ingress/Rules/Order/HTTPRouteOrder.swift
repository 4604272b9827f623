/// Decides which protected paths rise above the HTTPRoutes that would get their requests.
///
/// An HTTPRoute has no priority to choose, so it can have no keeper. If a path's rise would take
/// requests from an HTTPRoute that has to keep them, that path is held down.
struct HTTPRouteOrder {
  /// A path that has risen above an HTTPRoute, or stands above such a path.
  private struct Risen {
    let path: IngressPath
    let top: Int
    /// The keys of the paths that have risen above HTTPRoutes.
    let causes: Set<String>
  }

  let matches: [HTTPRouteMatch]
  /// The protected paths that get no copy, with an HTTPRoute that would get their requests.
  private(set) var outranked: [(path: IngressPath, winner: HTTPRouteMatch)] = []
  private var held: Set<String> = []
  private var harmful: Set<String> = []
  private var risen: [Risen] = []

  init(_ matches: [HTTPRouteMatch]) { self.matches = matches }

  /// Returns the matches that a path has to rise above. If it can have no copy, its denial rises
  /// above those that get all of its requests.
  func rivals(of path: IngressPath) -> [HTTPRouteMatch] {
    guard !matches.isEmpty, !held.contains(Self.key(of: path)) else { return [] }
    return matches.filter {
      $0.exposes(path) && (Self.canRise(path, above: $0.priority) || $0.shape.covers(path.shape))
    }
  }

  /// Takes the highest priority of a path. Paths come in the order of their ranks.
  mutating func note(_ path: IngressPath, top: Int?) {
    guard !matches.isEmpty else { return }
    let key = Self.key(of: path)
    let winner = matches.first { match in
      let staysAbove = held.contains(key) && match.priority >= top ?? Int.min
      return match.exposes(path) && (staysAbove || !Self.canRise(path, above: match.priority))
    }
    if let winner { outranked.append((path, winner)) }
    guard let top else { return }
    let below = risen.filter {
      HostName.overlap($0.path.host, path.host) && path.mayOverlap($0.path)
    }
    let inherited = Set(below.flatMap(\.causes))
    let own: Set<String> = rivals(of: path).isEmpty ? [] : [key]
    guard !inherited.isEmpty || !own.isEmpty else { return }
    risen.append(Risen(path: path, top: top, causes: inherited.union(own)))

    let floor = below.map(\.top).max() ?? Int.min
    let keeping = matches.filter { $0.keepsRequests(of: path) }.map(\.priority).min() ?? Int.max
    if keeping <= floor || floor >= path.lowest && !Self.canRise(path, above: floor) {
      harmful.formUnion(inherited)
    } else if keeping <= top {
      harmful.formUnion(own.isEmpty ? inherited : own)
    }
  }

  /// Holds down the paths whose rise has done harm.
  /// - Returns: whether there were any. All paths then have to be placed again.
  mutating func holdHarmfulPaths() -> Bool {
    guard !harmful.isEmpty else { return false }
    let all = held.union(harmful)
    self = Self(matches)
    held = all
    return true
  }

  private static func key(of path: IngressPath) -> String { "\(path.identity) \(path.role)" }

  /// The other roles need no copy, since muster answers their requests itself.
  private static func canRise(_ path: IngressPath, above priority: Int) -> Bool {
    path.role != .protected && path.role != .open || path.canRise(above: priority)
  }
}
