package import Basics
package import Membership
package import NodeKit

/// What a machine needs to join a cluster.
package protocol JoinAccess: ActingNode {
  /// The hosts at which this agent itself answers.
  var ownHosts: [Host] { get }
  /// Whether muster runs Kubernetes here.
  var runsComponents: Bool { get }

  /// Fetches the certificate of the server in a string, and sends it nothing.
  /// - Throws: `Failure` with the exit code `identity` if the string names another certificate.
  func fetchCertificate(of connection: JoinString) async throws -> ServerCertificate
  /// Sends a request to the server with exactly this certificate.
  func send(
    _ route: Route<some Any, some Any>, to address: Address, certificate: [UInt8], timeout: Duration
  ) async throws -> [UInt8]
  /// Throws if the record of hooks cannot be read, which the switch has to write.
  func requireReadableHookLedger() throws
  /// Throws if clients would miss objects of this node's datastore.
  func requireUnusedDatastore() async throws
  /// Waits until this node knows the release of the Kubernetes that it has.
  func waitForOwnPrograms() async
  /// Checks this machine, and fetches the programs that the answer to a dry run offers.
  /// - Returns: their directory; nil if this node keeps its own.
  func preparePrograms(
    for answer: JoinAnswer, _ connection: JoinString, as role: NodeRole, isDryRun: Bool,
    report: @escaping ProgressHandler
  ) async throws -> String?
  /// Describes this machine to the cluster.
  func joinRequest(for intent: JoinIntent, token: String, isDryRun: Bool) throws -> JoinRequest
  /// Has the log record this node's addresses and version.
  func announceEndpoints()
  /// Waits for the hooks of this node's own join.
  func waitForJoinHooks(index: UInt64?, report: @escaping ProgressHandler) async throws
}

/// The certificate that a server has presented.
package struct ServerCertificate: Sendable {
  package var der: [UInt8]
  /// The digest of its key; nil if that cannot be read.
  package var key: Digest?
  /// Whether it is this node's own.
  package var isOwn: Bool

  package init(der: [UInt8], key: Digest?, isOwn: Bool) {
    self.der = der
    self.key = key
    self.isOwn = isOwn
  }
}
