// Keeps this node's files of the Kubernetes CA as the newest `kubernetes-ca.rotated` says.
//
// Control-plane nodes restart their API servers for it, so `muster kubernetes rotate-ca` asks one
// after another. A node that was not asked follows by itself: at once after a start, else later.

import AgentAPI
import Certificates
import Components
import Logging
import Membership
import NIOHTTP1
import NodeFiles
import NodeOptions
import Platform
import Replication
import Synchronization

extension KubernetesAuthority {
  /// Returns these authorities as a stage needs them; nil if the new one is not among them.
  fileprivate func arranged(for rotation: AuthorityRotation) -> KubernetesAuthority? {
    let fingerprint = rotation.certificate.description
    guard let new = parts.first(where: { $0.fingerprint == fingerprint }) else { return nil }
    return switch rotation.stage {
    case .trusted: signing(with: rotation.previous.description) ?? new
    case .signing: signing(with: fingerprint)
    // An operator may have added certificates since.
    case .finished:
      parts.count == 1 && Self.certificates(inPEM: certificatePEM)["\(rotation.previous)"] == nil
        ? self : new
    }
  }

  /// Returns the steps that these authorities have behind them, and that a log lacks. The log of a
  /// restored cluster begins without a rotation, whatever its files have.
  func unrecordedSteps(after recorded: AuthorityRotation?) -> [AuthorityRotation] {
    guard let (old, new) = succession, let certificate = Digest(new.fingerprint),
      let previous = Digest(old.fingerprint)
    else { return [] }
    let first = AuthorityRotation(
      stage: .trusted, certificate: certificate, previous: previous,
      expires: Timestamp(milliseconds: new.end * 1000))
    let later = fingerprint == new.fingerprint ? [first.at(.signing)] : []
    return recorded == nil ? [first] + later : recorded == first ? later : []
  }
}

extension Daemon {
  // MARK: Control-plane nodes

  /// Returns the authorities for a stage, from this node's files or those of a peer; nil if no node
  /// that answers has the new one.
  func authority(for rotation: AuthorityRotation, _ cluster: Cluster) async throws
    -> KubernetesAuthority?
  {
    if let own = try KubernetesFiles(directory).authority().arranged(for: rotation) { return own }
    for peer in cluster.controlPlane where peer.id != file.nodeID {
      guard
        let bytes = try? await call(peer, .GET, "/v1/kubernetes/authority", timeout: .seconds(5)),
        let answer = try? JSON.decode(AuthorityAnswer.self, bytes), let key = answer.key,
        let theirs = try? KubernetesAuthority(
          certificatePEM: answer.certificate, privateKeyPEM: key),
        let arranged = theirs.arranged(for: rotation)
      else { continue }
      return arranged
    }
    return nil
  }

  /// Has the log record a rotation that only this node's files know of.
  func resumeRotation(_ node: ControlPlane) async throws {
    let authority = try KubernetesFiles(directory).authority()
    let recorded = await node.driver.withReplica { $0.cluster.rotation }
    for step in authority.unrecordedSteps(after: recorded) {
      _ = try await append(
        .rotateAuthority(step), id: .generate(), actor: settings.name,
        reason: "begun in the cluster that this one succeeds", timeout: .seconds(10))
    }
  }

  /// Brings this node to the stage in the log, and waits until its Kubernetes serves again.
  /// - Parameter generated: the authorities, if this node has just made the new one.
  func adoptRotation(generated: KubernetesAuthority? = nil) async throws {
    let node = try controlPlane("change the Kubernetes CA")
    guard await node.driver.confirm(timeout: .seconds(10)) else {
      throw Failure("it has no contact to a leader", .timedOut)
    }
    let cluster = await node.driver.withReplica { $0.cluster }
    guard let rotation = cluster.rotation else { return }
    var wanted = generated?.arranged(for: rotation)
    if wanted == nil { wanted = try await authority(for: rotation, cluster) }
    guard let wanted else { throw Failure("no node that answers has the key of the new CA") }
    let files = KubernetesFiles(directory)
    let own = try files.authority()
    if (own.certificatePEM, own.privateKeyPEM) != (wanted.certificatePEM, wanted.privateKeyPEM) {
      try beginChange("a change of the Kubernetes CA")
      defer { endChange() }
      guard case .controlPlane(let current) = mode, current === node, !isStopping else { return }
      if rotation.stage == .finished { try archiveRetired(of: own, keeping: wanted) }
      try files.replace(by: wanted)
      if rotation.stage == .finished { await outdateBackups() }
      logger.notice("the Kubernetes CA changes", metadata: ["stage": "\(rotation.stage.name)"])
      do {
        await stopKubernetes(keepsProxy: true)
        try await startKubernetes(node)
      } catch {
        end.finish(.failure(Failure.cannot("serve with the new Kubernetes CA", error)))
        throw error
      }
    }
    try await supervisor?.reloadFiles()
  }

  /// Copies the authorities that this node gives up to `archive/`. The new key stays out of it.
  private func archiveRetired(of own: KubernetesAuthority, keeping new: KubernetesAuthority) throws
  {
    for retired in own.parts where retired.fingerprint != new.fingerprint {
      let folder = directory.newArchivePath("ca-retired")
      try directory.write(Array(retired.privateKeyPEM.utf8), to: folder + "/ca.key")
      try directory.write(Array(retired.certificatePEM.utf8), to: folder + "/ca.crt")
    }
  }

  /// Follows rotations that no command brings here, for as long as this node runs.
  func beginFollowingRotations(_ node: ControlPlane) {
    Task {
      while await !node.driver.confirm(timeout: .seconds(5)) {
        guard !node.appliedState.isClosed else { return }
        try? await Task.sleep(for: .seconds(1))
      }
      var isResumed = (try? await resumeRotation(node)) != nil
      var adopted: AuthorityRotation?
      var (seen, due) = (node.appliedState.directory.rotation, MonotonicClock.now())
      while !node.appliedState.isClosed {
        if !isResumed { isResumed = (try? await resumeRotation(node)) != nil }
        let (members, now) = (node.appliedState.directory, MonotonicClock.now())
        if members.rotation != seen {
          // The command may have been interrupted. Even then, nodes take turns.
          let turn = members.controlPlane.firstIndex { $0.id == file.nodeID } ?? 0
          (seen, due) = (members.rotation, now + Duration.seconds(900 + 120 * turn).nanoseconds)
        }
        if seen != adopted, now >= due {
          do {
            try await adoptRotation()
            adopted = seen
          } catch {
            logger.warning("this node does not follow the rotation of the CA yet: \(error)")
            due = now + Duration.seconds(15).nanoseconds
          }
        }
        try? await Task.sleep(for: .seconds(5))
      }
    }
  }

  // MARK: Workers

  /// Follows rotations for as long as this worker runs. Its supervisor then renews certificates
  /// that no trusted authority signed.
  func beginFollowingRotations(_ worker: WorkerNode) {
    Task {
      var (adopted, lastError) = (RotationNotice?.none, "")
      while case .worker(let current) = mode, current === worker {
        if let notice = worker.endpoints.rotation, notice != adopted {
          do {
            if try await adopt(notice, worker) { adopted = notice }
          } catch {
            if "\(error)" != lastError { logger.warning("the Kubernetes CA is outdated: \(error)") }
            lastError = "\(error)"
          }
        }
        try? await Task.sleep(for: .seconds(2))
      }
    }
  }

  /// Returns false if the control-plane node that answered does not have the new certificate yet.
  private func adopt(_ notice: RotationNotice, _ worker: WorkerNode) async throws -> Bool {
    let files = KubernetesFiles(directory)
    var text = try files.authorityPEM()?.certificate ?? ""
    let known = KubernetesAuthority.certificates(inPEM: text)
    if let new = known[notice.certificate] {
      guard let retired = notice.retired, known[retired] != nil else { return true }
      text = new
    } else {
      let answer = try JSON.decode(
        AuthorityAnswer.self,
        try await worker.askAny("/v1/kubernetes/authority", timeout: .seconds(5)))
      let theirs = KubernetesAuthority.certificates(inPEM: answer.certificate)
      guard let new = theirs[notice.certificate] else { return false }
      text = notice.retired == nil ? answer.certificate : new
    }
    guard case .worker(let current) = mode, current === worker else { return false }
    try files.store(certificate: text, key: nil)
    try writeWorkerKubeconfig()
    logger.notice("the Kubernetes CA has changed")
    try? await supervisor?.reloadFiles()
    return true
  }
}
