import Basics
import FeatureKit
import Kubernetes
import Lifecycle
import Membership
package import NodeKit
import Platform
import Transport

/// Carries out `muster kubernetes rotate-ca`. Each stage is an event, after which the control-plane
/// nodes follow one after another. The same command continues a rotation that was interrupted.
package struct CARotator: NodeOperation {
  let agent: RunningNode

  package init(_ agent: RunningNode) { self.agent = agent }

  package func rotate(_ request: LocalRotation, actor: String, report: ProgressHandler)
    async throws
  {
    let node = try agent.controlPlane("rotate the Kubernetes CA")
    guard await node.driver.confirm(timeout: .seconds(10)) else {
      throw Failure("cannot rotate the CA: there is no leader. See: muster status", .timedOut)
    }
    try await resumeRotation(node)
    let cluster = await node.cluster()
    try await requireRotatable(cluster, request)
    if let note = KubeletRestart.note(for: cluster.nodes.map(\.record.kubernetes)) {
      report(ProgressLine(progress: note))
    }
    func record(_ step: CARotation) async throws {
      // The leader may change, or be busy with the roles.
      let id = CommandID.generate()
      let deadline = Deadline(after: .seconds(10))
      while true {
        do {
          _ = try await CommandSubmitter(agent).append(
            .rotateCA(step), id: id, actor: actor, reason: request.reason,
            timeout: .seconds(10))
          return
        } catch  where error.exitStatus.mayPass && !deadline.hasPassed {
          try await Task.sleep(for: .milliseconds(200))
        }
      }
    }
    if request.finish, let rotation = cluster.rotation {
      if rotation.stage == .signing {
        report(
          .init(progress: "each server moves the previous CA and its key to archive/"))
        try await roll(cluster, nil, report)
        try await record(rotation.at(.finished))
      }
      try await roll(cluster, "trusts only the new CA", report)
      if cluster.runsKubernetes {
        do {
          try await KubernetesAdministrator(agent).insisting { try await $0.resetExtensionTrust() }
        } catch {
          throw Failure("extensions still trust the previous CA: \(error). Repeat the command")
        }
      }
      return report(ProgressLine(output: "The previous CA is retired. Take a new backup."))
    }
    var rotation = cluster.rotation.flatMap { $0.stage == .finished ? nil : $0 }
    if let begun = rotation, begun.stage == .trusted,
      try await certificateAuthority(for: begun, cluster) == nil
    {
      // Its key was lost before any node had stored it.
      rotation = nil
    }
    if rotation == nil {
      if cluster.rotation?.stage == .finished { try await roll(cluster, nil, report) }
      let (step, generated) = try generateCA()
      try await record(step)
      try await adoptRotation(generated: generated)
      rotation = step
    }
    if let rotation, rotation.stage == .trusted {
      try await roll(cluster, "trusts both CAs", report)
      try await record(rotation.at(.signing))
    }
    try await roll(cluster, "signs with the new CA", report)
    report(ProgressLine(output: Self.rotatedText))
  }

  private static let rotatedText = """
    The new CA signs, and the previous one is still trusted. Before you retire it:
      - replace copies of the kubeconfig (muster config), and of muster datastore credentials
      - give each user a new kubeconfig (muster user revoke, then add)
      - restart pods that call the Kubernetes API, and renew tokens that you made by hand
    Then: muster kubernetes rotate-ca --finish
    """

  private func generateCA() throws -> (CARotation, KubernetesCA) {
    let current = try KubernetesFiles(directory).ca()
    let next = try KubernetesCA.generateSuccessor()
    guard let certificate = Digest(next.fingerprint), let previous = Digest(current.fingerprint)
    else { throw Failure("cannot rotate the CA: its certificate has no digest") }
    let step = CARotation(
      stage: .trusted, certificate: certificate, previous: previous,
      expires: next.end)
    return (step, try current.trusting(next))
  }

  private func requireRotatable(_ cluster: Cluster, _ request: LocalRotation) async throws {
    func refuse(_ why: String, _ exitCode: ExitStatus) -> Failure {
      Failure("cannot rotate the CA, and nothing was changed: \(why)", exitCode)
    }
    if let other = cluster.controlPlane.first(where: {
      $0.record.hasKubernetes && $0.record.kubernetes == nil
    }) {
      throw refuse(
        "\(other.name) has a Kubernetes that muster does not run. Follow its own manual", .refused)
    }
    if let lost = cluster.lostNodes.first {
      throw refuse(
        "\(lost.name) was lost in a recovery, and could get the new key by rejoining. Bring it "
          + "back first, or run: muster remove-node \(lost.name)", .dangerous)
    }
    if request.finish {
      guard let stage = cluster.rotation?.stage, stage != .trusted else {
        throw refuse("no new CA signs yet. First run: muster kubernetes rotate-ca", .dangerous)
      }
      let stuck = cluster.nodes.filter { $0.isActive && $0.record.hasNoNodeKey }
      guard stuck.isEmpty || request.force || stage == .finished else {
        throw refuse(
          "\(joinedList(stuck.map(\.name), "and")) cannot fetch the new CA, which needs an agent "
            + "of muster. To retire the previous one anyway, add --force", .dangerous)
      }
    }
    for member in cluster.controlPlane where member.id != file.nodeID {
      do {
        try await call(API.role, at: member, timeout: .seconds(5))
      } catch {
        throw refuse(
          "\(member.name) does not answer (\(error)). Start it, or remove it", .unreachable)
      }
    }
  }

  /// Brings the control-plane nodes to the stage in the log, one after another.
  /// - Parameter outcome: what to report of each; nil for nothing.
  private func roll(_ cluster: Cluster, _ outcome: String?, _ report: ProgressHandler) async throws
  {
    for member in cluster.controlPlane {
      do {
        _ = try await access.call(API.adoptCA, at: member, timeout: .seconds(360)) {
          try await adoptRotation()
          return Nothing()
        }
      } catch {
        let failure = APIError(describing: error)
        throw Failure(
          "the rotation stopped at \(member.name): \(failure.error). The same command continues it",
          failure.exitCode)
      }
      if let outcome { report(ProgressLine(progress: "\(member.name) \(outcome)")) }
    }
  }
}
