/// What a control-plane node can do for the two Raft groups now. The best comes first, and a node
/// with several problems has the worst of them.
package enum Fitness: String, CaseIterable, Codable, Comparable, Sendable {
  /// It is in contact and caught up in both groups, and its disk keeps up.
  case fit
  /// It acknowledges writes in both groups, but its disk is far too slow.
  case slow
  /// It stores events. Its datastore has ended, hangs, has no leader, abstains or is far behind.
  case noDatastore
  /// It lacks many events.
  case behind
  /// It has acknowledged no event since its link closed, or since the last election.
  case unlinked
  /// The disk of its log is full, or a write does not return.
  case stalled
  /// It may have forgotten votes and acknowledgements, so it counts for no majority.
  case abstaining
  /// It has not been heard from for an election timeout.
  case silent
  /// It is not observed yet, as just after an election. It may be well.
  case unknown

  package static func < (a: Fitness, b: Fitness) -> Bool {
    a != b && allCases.first { $0 == a || $0 == b } == a
  }

  /// Whether it acknowledges writes in both groups, however slowly.
  package var acknowledgesWrites: Bool { self <= .slow }
  /// Whether it has nearly all events, and stores new ones.
  package var hasEvents: Bool { self <= .noDatastore }
  /// Whether it stores new events, at once or when it has caught up.
  package var acknowledgesEvents: Bool { self <= .behind }
  /// Whether it answers the leader, and its answers count for a majority.
  package var isReachable: Bool { self <= .stalled }

  /// The problem as words that follow the node's name; nil if it is fit.
  package var problem: String? {
    switch self {
    case .fit: nil
    case .slow: "has a disk that is far too slow"
    case .noDatastore: "does not count in the datastore"
    case .behind: "is not caught up"
    case .unlinked: "has not answered since its link closed"
    case .stalled: "has a disk that takes no writes"
    case .abstaining: "lacks events that it had acknowledged"
    case .silent: "is out of contact"
    case .unknown: "was not heard from yet"
    }
  }
}
