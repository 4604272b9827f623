/// How a command ended. The numbers are the program's exit codes, and travel between nodes.
package enum ExitStatus: Int32, Codable, Sendable {
  case success = 0
  case failed = 1
  case usage = 2
  /// Refused, because the quorum, a log or objects would be lost.
  case dangerous = 3
  /// The other side's identity or a passphrase is not the expected one.
  case identity = 4
  case unreachable = 5
  /// Refused by the cluster.
  case refused = 6
  /// The outcome may be unknown, and the same command again is safe.
  case timedOut = 7
  /// A backup was written, but may lack the latest changes.
  case incomplete = 8
  /// Data is damaged, or of another cluster.
  case damaged = 65

  /// Takes a number from another process. One that only a newer release knows is `failed`.
  package init(number: some BinaryInteger) {
    self = Self(rawValue: .init(clamping: number)) ?? .failed
  }

  package init(from decoder: any Decoder) throws { self.init(number: try Int(from: decoder)) }

  /// Whether the same request may succeed later, with nothing changed but time.
  package var mayPass: Bool { self == .unreachable || self == .timedOut }
}
