/// The stable identifier of an `APIError`. It is no enum, since a later release may send others,
/// and each `Refusal` has one.
package struct ErrorCode: RawRepresentable, Hashable, Codable, Sendable {
  package let rawValue: String

  package init(rawValue: String) { self.rawValue = rawValue }

  package static let addressInvalid = Self(rawValue: "address-invalid")
  package static let alone = Self(rawValue: "alone")
  package static let budget = Self(rawValue: "budget")
  package static let bundle = Self(rawValue: "bundle")
  package static let cancelled = Self(rawValue: "cancelled")
  package static let clock = Self(rawValue: "clock")
  package static let connect = Self(rawValue: "connect")
  package static let copy = Self(rawValue: "copy")
  package static let datastoreInUse = Self(rawValue: "datastore-in-use")
  package static let datastoreNotEmpty = Self(rawValue: "datastore-not-empty")
  package static let departed = Self(rawValue: "departed")
  package static let failed = Self(rawValue: "failed")
  package static let hookFailed = Self(rawValue: "hook-failed")
  package static let http = Self(rawValue: "http")
  package static let identity = Self(rawValue: "identity")
  package static let identityTaken = Self(rawValue: "identity-taken")
  package static let itself = Self(rawValue: "itself")
  package static let keyDeparted = Self(rawValue: "key-departed")
  package static let lastApiserver = Self(rawValue: "last-apiserver")
  package static let member = Self(rawValue: "member")
  package static let noKey = Self(rawValue: "no-key")
  package static let noKubernetes = Self(rawValue: "no-kubernetes")
  package static let noLeader = Self(rawValue: "no-leader")
  package static let noLog = Self(rawValue: "no-log")
  package static let nodeUnknown = Self(rawValue: "node-unknown")
  package static let nodeUnreachable = Self(rawValue: "node-unreachable")
  package static let notAllowed = Self(rawValue: "not-allowed")
  package static let notInMaintenance = Self(rawValue: "not-in-maintenance")
  package static let otherKubernetes = Self(rawValue: "other-kubernetes")
  package static let programs = Self(rawValue: "programs")
  package static let range = Self(rawValue: "range")
  package static let setupRefused = Self(rawValue: "setup-refused")
  package static let starting = Self(rawValue: "starting")
  package static let stopping = Self(rawValue: "stopping")
  package static let timedOut = Self(rawValue: "timed-out")
  package static let unchecked = Self(rawValue: "unchecked")
  package static let unreachable = Self(rawValue: "unreachable")
  package static let userUnknown = Self(rawValue: "user-unknown")
  package static let version = Self(rawValue: "version")
  /// Pods still have the volume mounted.
  package static let volumeBusy = Self(rawValue: "volume-busy")
  /// A pass of a move has broken off, and the error says why.
  package static let volumeUnsent = Self(rawValue: "volume-unsent")
  package static let worker = Self(rawValue: "worker")
}
