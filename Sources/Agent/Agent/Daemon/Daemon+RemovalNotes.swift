// Notes for operators about what remains after a node leaves or is removed.

import Membership
import NodeFiles
import Replication

extension Daemon {
  /// Returns notes about what remains after a node's removal; nil if there is no such node. Called
  /// before the removal.
  func removalNotes(for target: String) async throws -> [String]? {
    let node = try controlPlane("remove nodes")
    guard let member = await node.driver.withReplica({ $0.cluster.node(matching: target) }) else {
      return nil
    }
    let workloads =
      member.record.kubernetes == nil
      ? "Workloads on \(member.name) run until the machine is stopped."
      : "Its Node is deleted and its kubelet's certificate revoked once an API server is ready. "
        + "Containers that are left there run until the machine is stopped, or muster leave is run."
    return [workloads]
      + credentials(of: member.name, isControlPlane: member.isControlPlane)
      + (member.certificate(.kubelet).map {
        [
          "The kubelet's certificate of \(member.name) is valid until \($0.expires.rfc3339), and a "
            + "real API server takes it until then: remove the Node object there as well."
        ]
      } ?? [])
  }

  /// Returns notes about credentials that a former node may have copied.
  func credentials(of name: String, isControlPlane: Bool) -> [String] {
    let authority = (try? KubernetesFiles(directory).authorityPEM()) ?? nil
    guard isControlPlane, authority?.key != nil else { return [] }
    return [
      """
      \(name) held the key of the Kubernetes CA and the secrets of its bundle, and may have kept \
      copies, which still sign certificates. Renew bundle/, and replace the CA: muster kubernetes \
      rotate-ca. For a Kubernetes that muster does not run, follow its own manual.
      """
    ]
  }
}
