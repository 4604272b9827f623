package import Basics
package import Membership

/// What the components of a node need from its cluster.
package protocol ComponentHost: Sendable {
  /// Returns a new certificate with its key for this worker.
  func certificate(_ kind: CertificateKind, addresses: [Host]) async throws -> String
  /// Returns why the cluster does not allow a release on this node; nil if it does.
  func skewViolation(of release: KubernetesRelease) async throws -> String?
  /// Returns whether another API server is a minor version behind this release.
  func hasAPIServer(before release: KubernetesRelease) async -> Bool
  /// Asks the API servers of the other nodes, and returns whether one is ready.
  func hasOtherReadyAPIServer() async -> Bool
  /// Returns whether this node's proxy has a ready API server; true if there is no proxy.
  func reachesAPIServer() async -> Bool
  /// Returns whether this node's datastore has failed, or has a full disk.
  func isDatastoreBroken() async -> Bool
  /// Returns whether this node is in contact with a majority of the control plane.
  func isAvailable() async -> Bool
  /// Has the log record the release that this node runs.
  func announce(_ release: KubernetesRelease) async
}
