// JSON types of the cluster API and the admin socket. Their keys are stable from the first release
// on: fields may be added, but never renamed.

package import Basics
import Membership
import Platform
package import Projections

/// A refusal or a failure.
package struct APIError: Codable, Error, Sendable, CustomStringConvertible {
  /// What was requested, why it failed and what to do next.
  package var error: String
  /// A stable identifier for scripts.
  package var code: ErrorCode
  /// The exit code of the command line.
  package var exitCode: ExitStatus

  package init(_ error: String, code: ErrorCode, _ exitCode: ExitStatus) {
    self.error = error
    self.code = code
    self.exitCode = exitCode
  }

  /// Describes any error for a client.
  package init(describing error: any Error) {
    switch error {
    case let error as APIError: self = error
    case let refusal as Refusal:
      self.init(refusal.message, code: ErrorCode(rawValue: refusal.code), refusal.exitCode)
    case let failure as Failure: self.init(failure.message, code: .failed, failure.exitCode)
    default: self.init("\(error)", code: .failed, .failed)
    }
  }

  package var description: String { error }
}

extension Error {
  /// The exit code of a command that ends with this error.
  package var exitStatus: ExitStatus { APIError(describing: self).exitCode }
}

/// `POST /v1/tokens`: creates an invitation.
package struct InvitationRequest: Codable, Equatable, Sendable {
  /// Ten years.
  package static let longestLifetime = Duration.seconds(10 * 366 * 86400)

  /// A new command id for each invitation: 32 hex digits.
  package var command: String
  /// How often the invitation can be used; 0 for any number.
  package var uses: UInt32
  /// Seconds until it expires.
  package var ttlSeconds: Int64
  /// `worker`, `control-plane` or nil for both.
  package var role: String?
  /// The first secret if the operator chose it: 32 lower-case hex digits.
  package var token: String?

  package init(command: String, uses: UInt32, ttlSeconds: Int64, role: String?, token: String?) {
    self.command = command
    self.uses = uses
    self.ttlSeconds = ttlSeconds
    self.role = role
    self.token = token
  }
}

/// The answer to `InvitationRequest`, the only place where secrets are shown.
package struct Invitation: Codable, Sendable {
  package var id: String
  package var index: UInt64
  /// Admits a control-plane node or, with `--worker`, a worker; nil for a worker's invitation.
  package var token: String?
  /// Admits a worker only; nil for a control-plane invitation.
  package var workerToken: String?
  /// The first 32 hex digits of the SHA-256 of the cluster port's certificate.
  package var check: String
  /// `HOST:PORT` of the cluster API, the default address first.
  package var addresses: [String]
  package var uses: UInt32
  /// RFC 3339.
  package var expires: String?
  /// Whether the cluster had this invitation before the command.
  package var isUnchanged: Bool?

  package init(
    id: String, index: UInt64, token: String? = nil, workerToken: String? = nil, check: String,
    addresses: [String], uses: UInt32, expires: String? = nil
  ) {
    self.id = id
    self.index = index
    self.token = token
    self.workerToken = workerToken
    self.check = check
    self.addresses = addresses
    self.uses = uses
    self.expires = expires
  }
}

/// `POST /v1/nodes/remove`.
package struct RemovalRequest: Codable, Sendable {
  package var command: String
  package var target: String
  package var force: Bool
  package var reason: String
  /// Whether pods end although a disruption budget forbids it.
  package var ignoresBudgets: Bool?

  package init(command: String, target: String, force: Bool, reason: String) {
    self.command = command
    self.target = target
    self.force = force
    self.reason = reason
  }
}

/// `POST /v1/nodes/maintenance`.
package struct MaintenanceRequest: Codable, Sendable {
  package var command: String
  /// A name, an id or an address.
  package var target: String
  /// Whether maintenance starts; otherwise it ends.
  package var enter: Bool
  /// The duration; nil if open-ended.
  package var seconds: Int64?
  package var reason: String

  package init(command: String, target: String, enter: Bool, seconds: Int64?, reason: String) {
    self.command = command
    self.target = target
    self.enter = enter
    self.seconds = seconds
    self.reason = reason
  }
}

/// `GET /v1/policy` and `POST /v1/policy`. In a request, nil means unchanged.
package struct PolicySettings: Codable, Sendable, Equatable {
  package var schemaVersion: Int? = 1
  /// The id of the change; nil in an answer.
  package var command: String?
  package var voters: UInt32?
  package var standbys: UInt32?
  package var suspectAfterMilliseconds: UInt32?
  package var recoverAfterMilliseconds: UInt32?
  package var spread: Bool?
  package var datastoreLimitMebibytes: UInt32?
  package var reason: String?

  package init(command: String? = nil, reason: String? = nil) {
    self.command = command
    self.reason = reason
  }
}

/// The answer to a command that appended events: their first and last index.
package struct Appended: Codable, Sendable {
  package var first: UInt64
  package var last: UInt64
  /// Further notes for the operator.
  package var notes: [String]?
  /// The exit code, if the events are committed but the command has not reached its aim. The last
  /// note then says how far it got.
  package var exitCode: ExitStatus?
  /// Whether the state held before the command, so that the events are those of an earlier one.
  package var isUnchanged: Bool?

  package init(first: UInt64, last: UInt64, notes: [String]? = nil) {
    self.first = first
    self.last = last
    self.notes = notes
  }
}

/// `POST /v1/node/join` on the local socket.
package struct LocalJoin: Codable, Sendable {
  /// The output of a join that has succeeded, in MicroK8s's words.
  package static let successLine: String = "Successfully joined the cluster."

  package var connection: String
  package var worker: Bool
  /// Whether to join as an arbiter; nil from earlier versions.
  package var arbiter: Bool?
  package var dryRun: Bool
  /// As in `JoinRequest`.
  package var replaces: String?
  /// The name to join under; nil for the current one.
  package var name: String?
  /// Cancels an unfinished join; nil from earlier versions.
  package var cancel: Bool?
  /// Whether to join although this node's datastore has keys; nil from earlier versions.
  package var force: Bool?
  package var timeoutSeconds: Double
  /// The seconds that `--wait` adds for the checks before the join; nil without that option.
  package var waitSeconds: Double?

  package init(
    connection: String, worker: Bool, dryRun: Bool, replaces: String?, name: String? = nil,
    cancel: Bool = false, force: Bool = false, timeoutSeconds: Double
  ) {
    self.force = force
    self.connection = connection
    self.worker = worker
    self.dryRun = dryRun
    self.replaces = replaces
    self.name = name
    self.cancel = cancel
    self.timeoutSeconds = timeoutSeconds
  }
}

/// `POST /v1/node/leave` on the local socket.
package struct LocalLeave: Codable, Sendable {
  package var local: Bool
  /// Cancels an unfinished leave; nil from earlier versions.
  package var cancel: Bool?
  /// Whether to leave although clients use this node's datastore; nil from earlier versions.
  package var force: Bool?
  /// True if a node that is alone begins a new cluster.
  package var reset: Bool?
  /// Whether pods end although a disruption budget forbids it.
  package var ignoresBudgets: Bool?
  package var timeoutSeconds: Double

  package init(local: Bool, cancel: Bool = false, force: Bool = false, timeoutSeconds: Double) {
    self.local = local
    self.cancel = cancel
    self.force = force
    self.timeoutSeconds = timeoutSeconds
  }
}

/// One line of the answer to a join or a leave. The last line has either `done` or `failed`.
package struct ProgressLine: Codable, Sendable {
  /// A phase and its result, for standard error.
  package var progress: String?
  /// Text for standard output.
  package var output: String?
  package var done: Bool?
  package var failed: APIError?
  /// The state that the command asks for, if that held before it.
  package var unchanged: String?

  package init(unchanged state: String) { unchanged = state }

  package init(
    progress: String? = nil, output: String? = nil, done: Bool? = nil, failed: APIError? = nil
  ) {
    self.progress = progress
    self.output = output
    self.done = done
    self.failed = failed
  }
}

/// `GET /v1/self`: what the answering node knows about the owner of a key.
package struct SelfAnswer: Codable, Sendable {
  /// What the owner of a key is to the cluster.
  package enum MembershipState: String, Codable, Sendable { case member, departed, unknown }

  package var standing: MembershipState
  package var cluster: String
  package var departure: NodeFile.DepartureRecord?
  /// The index of the event that made it a worker; nil for other nodes.
  package var workerSince: UInt64?
  /// The last control plane that the answering node knew.
  package var endpoints: EndpointsAnswer?
  /// A description of the answering node's unfinished join or leave. Sent to members only.
  package var pending: String?
  /// Alerts that are not in the log; nil from earlier versions.
  package var alerts: [Alert]?

  package init(
    standing: MembershipState, cluster: String, departure: NodeFile.DepartureRecord? = nil,
    workerSince: UInt64? = nil, endpoints: EndpointsAnswer? = nil, alerts: [Alert]? = nil
  ) {
    self.standing = standing
    self.cluster = cluster
    self.departure = departure
    self.workerSince = workerSince
    self.endpoints = endpoints
    self.alerts = alerts
  }
}

/// Receives lines of progress.
package typealias ProgressHandler = @Sendable (ProgressLine) -> Void

/// The answer to `POST /v1/ui/link` on the admin socket: a link that opens the page once.
package struct PageLink: Codable, Sendable {
  /// The URL, which contains a secret.
  package var url: String
  /// The lifetime of the link.
  package var seconds: Int
  /// The lifetime of the session that it opens.
  package var sessionSeconds: Int
  /// The hex SHA-256 of the certificate that the browser will warn about.
  package var certificate: String

  package init(url: String, seconds: Int, sessionSeconds: Int, certificate: String) {
    self.url = url
    self.seconds = seconds
    self.sessionSeconds = sessionSeconds
    self.certificate = certificate
  }
}
