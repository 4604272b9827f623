import Basics

/// The settings of the cluster for `RolePolicy`, for suspecting nodes and for the datastore. They
/// are part of the replicated state, so every leader applies the same ones.
package struct Policy: Hashable, Sendable {
  /// 1, 3, 5 or 7.
  package internal(set) var voters: Int
  /// 0 to 7.
  package internal(set) var standbys: Int
  /// The milliseconds without contact until a node is suspected, and with contact until it has
  /// recovered; nil for `defaultDelay`.
  package internal(set) var suspectAfter: UInt32?
  package internal(set) var recoverAfter: UInt32?
  /// Whether votes move to failure domains that have none.
  package internal(set) var spread: Bool
  /// The size above which the Kubernetes datastore takes no more data, in MiB.
  package internal(set) var datastoreLimit: UInt32

  /// Creates a policy. The defaults are those of a new cluster; 3 voters and 3 standbys are
  /// go-dqlite's.
  package init(
    voters: Int = 3, standbys: Int = 3, suspectAfter: UInt32? = nil, recoverAfter: UInt32? = nil,
    spread: Bool = true, datastoreLimit: UInt32 = 2048
  ) {
    self.voters = voters
    self.standbys = standbys
    self.suspectAfter = suspectAfter
    self.recoverAfter = recoverAfter
    self.spread = spread
    self.datastoreLimit = datastoreLimit
  }

  /// Returns the policy after a change.
  package func changed(by change: PolicyChanged) -> Policy {
    Policy(
      voters: change.voters.map(Int.init) ?? voters,
      standbys: change.standbys.map(Int.init) ?? standbys,
      suspectAfter: change.suspectAfter ?? suspectAfter,
      recoverAfter: change.recoverAfter ?? recoverAfter, spread: change.spread ?? spread,
      datastoreLimit: change.datastoreLimit ?? datastoreLimit)
  }

  /// `suspectAfter` and `recoverAfter` unless they are set.
  package static let defaultDelay: Duration = .seconds(10)

  /// How long a node is out of contact before it is suspected.
  package var suspectDelay: Duration { suspectAfter.map { .milliseconds($0) } ?? Self.defaultDelay }

  /// How long a suspected node is in contact before it has recovered.
  package var recoverDelay: Duration { recoverAfter.map { .milliseconds($0) } ?? Self.defaultDelay }

  /// The allowed values of `suspectAfter` and `recoverAfter`, in milliseconds. With less, nodes
  /// would be suspected during elections.
  package static let allowedDelays: ClosedRange<UInt32> = 3_000...3_600_000

  /// The allowed values of `datastoreLimit`.
  package static let allowedDatastoreLimits: ClosedRange<UInt32> = 16...8192

  package var datastoreLimitBytes: Int { Int(datastoreLimit) << 20 }

  /// The reason why the policy is invalid; nil if it is valid.
  package var invalidReason: String? {
    if ![1, 3, 5, 7].contains(voters) {
      return "there cannot be \(voters) voters: an even number bears no more losses than one less,"
        + " and more than 7 make every event slow. Choose 1, 3, 5 or 7"
    }
    if !(0...7).contains(standbys) { return "there cannot be \(standbys) standbys. Choose 0 to 7" }
    for time in [suspectAfter, recoverAfter].compactMap({ $0 })
    where !Policy.allowedDelays.contains(time) {
      return
        "\(formattedDuration(.milliseconds(time))) is no time to judge a node by: a shorter "
        + "silence than 3 s"
        + " may be an election, and after more than 1 h nobody waits. Choose 3s to 1h"
    }
    guard Policy.allowedDatastoreLimits.contains(datastoreLimit) else {
      return "the datastore cannot have a limit of \(SizeText.of(mebibytes: datastoreLimit)). "
        + "Choose 16MiB to 8GiB"
    }
    return nil
  }
}

/// A size as operators type it: `512MiB` or `8GiB`.
package enum SizeText {
  package static func of(mebibytes: UInt32) -> String {
    mebibytes % 1024 == 0 ? "\(mebibytes / 1024)GiB" : "\(mebibytes)MiB"
  }

  /// Returns nil if the text is no size.
  package static func mebibytes(_ text: String) -> UInt32? {
    let digits = text.prefix { $0.isASCII && $0.isNumber }
    let units: [Substring: UInt64] = ["MiB": 1, "GiB": 1024]
    guard let number = UInt32(digits), let unit = units[text.dropFirst(digits.count)] else {
      return nil
    }
    return UInt32(exactly: UInt64(number) * unit)
  }
}

/// Cluster-wide settings changed. Those that are nil stay as they were.
package struct PolicyChanged: Hashable, Sendable {
  package var voters: UInt32?
  package var standbys: UInt32?
  /// The milliseconds without contact until a node is suspected.
  package var suspectAfter: UInt32?
  /// The milliseconds with contact until a suspected node has recovered.
  package var recoverAfter: UInt32?
  package var spread: Bool?
  /// In MiB. An event with it has schema 3.
  package var datastoreLimit: UInt32?
  package init(
    voters: UInt32? = nil, standbys: UInt32? = nil, suspectAfter: UInt32? = nil,
    recoverAfter: UInt32? = nil, spread: Bool? = nil, datastoreLimit: UInt32? = nil
  ) {
    self.voters = voters
    self.standbys = standbys
    self.suspectAfter = suspectAfter
    self.recoverAfter = recoverAfter
    self.spread = spread
    self.datastoreLimit = datastoreLimit
  }
}
