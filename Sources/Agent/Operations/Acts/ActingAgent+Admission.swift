import Basics
import Lifecycle
import Membership
import NodeKit
import Platform
import Replication

extension ActingAgent: AdmissionAccess {
  func isRunning(_ key: Digest, at address: Address) async -> Bool {
    await client.isRunning(key, at: address)
  }

  func bundle(for role: NodeRole, to action: String) throws -> OfferedBundle {
    do {
      let bundle = try JoinBundle(for: role, directory)
      return OfferedBundle(digest: bundle.digest, files: bundle.isEmpty ? nil : bundle.encoded)
    } catch let error as APIError {
      throw APIError(
        "cannot \(action): on \(settings.name), \(error.error). Nothing was changed and no token "
          + "was spent. Correct this on \(settings.name) (see muster doctor --check HOOK-03 there) "
          + "and repeat the command", code: error.code, error.exitCode)
    }
  }

  /// Only a control-plane node gets the key of the Kubernetes CA.
  func joinAnswer(for record: NodeRecord, index: UInt64) throws -> JoinAnswer {
    let node = try agent.controlPlane("admit nodes")
    let directory = node.appliedState.directory
    let isControlPlane = record.role == .controlPlane
    let members =
      directory.peers(without: record.id) + [directory.member(record.key)].compactMap { $0 }
    let introductions =
      isControlPlane && index > 0
      ? try node.appliedState.introduction(of: record.id, key: record.key, index: index) : []
    let ca = try KubernetesFiles(self.directory).caPEM()
    var known = members.filter { $0.id != record.id && $0.role == .controlPlane }
    if let own = directory.member(agent.context.key ?? record.key), !known.contains(own) {
      known.append(own)
    }
    var answer = JoinAnswer(
      cluster: directory.cluster.description, incarnation: directory.incarnation, index: index,
      name: settings.name, endpoints: directory.endpoints,
      members: known.sorted { $0.id < $1.id }.compactMap(MemberAddress.init),
      introductions: introductions.map { hex($0.encoded()) },
      kubernetesCA: ca?.certificate,
      kubernetesKey: isControlPlane && index > 0 ? ca?.key : nil,
      clock: Timestamp.now.milliseconds)
    answer.recovery = node.appliedState.recovery
    return answer
  }
}
