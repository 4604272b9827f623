import Basics
import Platform

/// What `muster add-node` says if it refuses. `muster/InvitationText` has its output.
enum InvitationMessages {
  static let wrongLifetime = Failure(
    "a join token lasts from 1 s to 10 years. For example: muster add-node --token-ttl 1h", .usage)

  static let weakSecret = Failure(
    "a token has 32 lower-case hex digits, and not all alike. For a random one: muster add-node",
    .usage)

  static let noSuchInvitation = Failure("there is no such join token", .refused)

  static func unknownRole(_ role: String) -> Failure {
    Failure("unknown role \(quoted(role))", .usage)
  }
}
