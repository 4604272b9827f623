import Basics
import FeatureKit
import Kubernetes
import Lifecycle
package import Membership
package import NodeKit
import Platform
import Projections
import Replay
import Replication
import Rules
import VolumesFeature

/// Previews the effect of a command, on workers too.
package struct CommandPreviewer: NodeOperation {
  /// The changes after which a node runs no pods.
  private static let endingVerbs = ["leave", "remove", RequestedRole.arbiter.rawValue]

  let agent: RunningNode

  package init(_ agent: RunningNode) { self.agent = agent }

  /// Returns what would happen, according to this node. A worker has no log, so it asks a
  /// control-plane node.
  /// - Parameters:
  ///   - verb: a verb of `muster what-if`: `leave`, `remove`, `promote`, `demote`, `fail`
  ///     or `maintenance`. Or `drain`, for a maintenance with a drain.
  ///   - target: a name, an id or an address; nil for this node.
  ///   - force: for `leave` and `remove-node`: whether the command has `--force`.
  package func preview(_ verb: String, of target: String?, force: Bool? = nil) async throws
    -> Preview
  {
    let target = target ?? settings.name
    if var preview = await arbiterPreview(verb, of: target) {
      await warnOfPods(verb, of: target, in: &preview)
      return preview
    }
    let simulated =
      [RequestedRole.arbiter.rawValue: "promote", "drain": "maintenance"][verb] ?? verb
    var preview = try await simulate(simulated, of: target, force: force)
    // `leave --local` asks with `fail`. Unlike a mere question, it says whether it is forced.
    await warnOfPods(verb, of: target, isCommand: verb != "fail" || force != nil, in: &preview)
    guard ["leave", "fail", "demote", "remove"].contains(verb), case .controlPlane(let node) = mode,
      let member = await node.driver.withReplica({ replica in
        let cluster = replica.cluster
        return cluster.activeCount > 1 ? cluster.node(matching: target) : nil
      }),
      !member.isSuspected, await DatastoreQueries(agent).hasDatastoreClients(member, node)
    else { return preview }
    let isRefused = ["leave", "fail"].contains(verb) && force != true
    let obstacle = "an API server on \(member.name) uses the datastore there. Stop it first"
    preview.text += "  \(isRefused ? "REFUSED without --force" : "WARNING"): \(obstacle)\n"
    if isRefused { preview.localRefusal = obstacle }
    if verb == "demote" {
      preview.losses?.others.append("the datastore of an API server on \(member.name)")
    }
    if isRefused, preview.exitCode.rawValue < ExitStatus.dangerous.rawValue {
      preview.exitCode = .dangerous
    }
    return preview
  }

  /// Returns the effects of a switch to or from an arbiter; nil if the change is another one.
  private func arbiterPreview(_ verb: String, of target: String) async -> Preview? {
    guard case .controlPlane(let node) = mode,
      let member = await node.driver.withReplica({ $0.cluster.node(matching: target) }),
      member.isActive, member.isControlPlane,
      verb == (member.record.isArbiter ? "promote" : RequestedRole.arbiter.rawValue)
    else { return nil }
    let effect = member.record.isArbiter ? "starts" : "stops"
    return Preview(
      text: "\(member.name) \(effect) serving Kubernetes; the votes stay as they are\n",
      subject: member.name)
  }

  /// Adds what becomes of the node's volumes and pods.
  private func warnOfPods(
    _ verb: String, of target: String, isCommand: Bool = true, in preview: inout Preview
  ) async {
    if (Self.endingVerbs + ["fail"]).contains(verb),
      let volumes = await volumeWarning(for: target, offersMove: verb != "fail")
    {
      preview.text += "  \(volumes.text)\n"
      if volumes.isCertain, isCommand { preview.costsAvailability = true }
      if await isInUse(target) {
        if volumes.isCertain { preview.losses?.others.append("the volumes on \(target)") }
        if !volumes.isCertain { preview.isUncertain = true }
      }
    }
    if (Self.endingVerbs + ["demote"]).contains(verb), case .controlPlane(let node) = mode,
      let member = await node.cluster().node(matching: target)
    {
      for note in await Handover(agent.acting, ActingReplica(node, of: agent)).notes(about: member)
      {
        preview.text += "  note: \(note)\n"
      }
    }
    let drain = await drainEffects(verb, of: target)
    for warning in drain.warnings { preview.text += "  note: \(warning)\n" }
    preview.losses?.pods += drain.losses?.pods ?? []
    preview.losses?.hostPaths = drain.losses?.hostPaths
    preview.losses?.emptyDirs += drain.losses?.emptyDirs ?? []
    if drain.losses == nil { preview.isUncertain = true }
  }

  /// Returns whether the cluster could lose a node's volumes. Those of a node that is dead or has
  /// left are out of reach already, and the only node cannot go.
  private func isInUse(_ target: String) async -> Bool {
    guard case .controlPlane(let node) = mode else { return false }
    let cluster = await node.cluster()
    guard let member = cluster.node(matching: target) else { return false }
    let isAlive = !member.isSuspected || member.id == file.nodeID
    return member.isActive && isAlive && cluster.activeCount > 1
  }

  /// Returns what `muster what-if` says about the pods of a node.
  package func podWarnings(_ verb: String, of target: String) async -> [String] {
    guard verb == "fail" else { return await drainEffects(verb, of: target).warnings }
    guard case .controlPlane(let node) = mode else { return [] }
    let cluster = await node.cluster()
    guard let member = cluster.node(matching: target), member.runs(.kubelet) else { return [] }
    guard cluster.setup.failsOver else {
      return ["failover is off, so the pods on \(member.name) wait for Kubernetes's timeouts"]
    }
    return await DrainPreview(agent).stayingPods(on: member)
  }

  /// Returns the effects of the drain that a verb brings, if any. A node that is down is drained
  /// only on request.
  private func drainEffects(_ verb: String, of target: String) async
    -> (warnings: [String], losses: Losses?)
  {
    guard case .controlPlane(let node) = mode else { return ([], Losses()) }
    let cluster = await node.cluster()
    guard let member = cluster.node(matching: target) else { return ([], Losses()) }
    let drain = DrainPreview(agent)
    if verb == "drain" { return await drain.effects(on: [member], for: .pause) }
    guard cluster.setup.failover.outages[member.id] == nil, !member.isSuspected else {
      return ([], Self.endingVerbs.contains(verb) ? await drain.losses(ofDead: member) : Losses())
    }
    if verb == "reboot" { return await drain.effects(on: [member], for: .turn) }
    guard Self.endingVerbs.contains(verb), cluster.activeCount > 1 else { return ([], Losses()) }
    return await drain.effects(on: [member], for: .departure)
  }

  /// Returns nil if a node is known to have no volumes.
  private func volumeWarning(for target: String, offersMove: Bool) async -> (
    text: String, isCertain: Bool
  )? {
    guard case .controlPlane(let node) = mode else { return nil }
    let cluster = await node.cluster()
    guard let member = cluster.node(matching: target) else { return nil }
    guard let claims = node.kubernetes.value?.claims(on: member.name, in: cluster) else {
      let text = "WARNING: no API server has said yet whether \(member.name) has data of volumes"
      return member.runs(.kubelet) ? (text, false) : nil
    }
    let queries = VolumeQueries(access)
    let stake = await queries.known?.stake(on: member.name)
    // A released volume, or one that muster has not made, is data too.
    guard !claims.isEmpty else { return stake.map { ("WARNING: \($0)", true) } }
    var lines = [WhatIf.warning(of: shortList(claims), on: member.name)]
    if let stake { lines.append(stake) }
    if offersMove, let command = await queries.commandToMove(claims, off: member, in: cluster) {
      lines.append("to keep all of it, first run on a server: \(command)")
    }
    return (lines.joined(separator: "\n  "), true)
  }

  /// `leave --local` must work without the control plane, so a worker names its volumes'
  /// directories.
  private func localPreview(ofWorker target: String) -> Preview {
    var preview = Preview(text: "\(target) is a worker: it holds no vote\n", subject: target)
    guard target == settings.name else { return preview }
    do {
      let volumes = try PathReader.names(in: directory.volumes).filter { $0.hasPrefix("pvc-") }
      if volumes.isEmpty { return preview }
      preview.text += "  \(WhatIf.warning(of: shortList(volumes), on: target))\n"
    } catch {
      preview.text += "  \(target) may have the only copy of some volumes: \(error)\n"
    }
    preview.text += "  to see the PVCs, run on a server: muster volume list\n"
    preview.losses?.others.append("the volumes on \(target)")
    preview.costsAvailability = true
    return preview
  }

  /// Returns the state and the observation on which every preview rests.
  package func basis() async throws -> (cluster: Cluster, observation: Observation) {
    let node = try agent.controlPlane("tell what would happen")
    let view = await ClusterView.current(on: node, timeout: .milliseconds(250))
    guard !view.observedHealth.lacksRoles else {
      throw APIError.timedOut(
        "\(settings.name) cannot tell what would happen, because it lacks the newest change of "
          + "roles. Run the command on another server")
    }
    return (view.state, view.observedHealth.observation)
  }

  private func simulate(_ verb: String, of target: String, force: Bool?) async throws -> Preview {
    if case .worker(let worker) = mode {
      if verb == "fail" { return localPreview(ofWorker: target) }
      let route = API.whatIf.with(.suppose, verb).with(.node, target).with(.force, force)
      // While its API server hangs, a control-plane node needs just over five seconds.
      var preview = try await worker.ask(route.with(.format, "json"), timeout: .seconds(8))
      // Scripts rely on a worker's dry run to exit with 0.
      preview.exitCode = .success
      return preview
    }
    let (cluster, observation) = try await basis()
    let source = "as \(settings.name) sees it at index \(cluster.lastIndex)"
    let origin = file.nodeID
    let finding = try await withTaskExecutorPreference(globalConcurrentExecutor) {
      do throws(HistoryQueryError) {
        let change: WhatIfChange =
          if verb == "remove", let force {
            .removeNode(target, forced: force, by: origin)
          } else {
            try WhatIfChange([verb, target])
          }
        return try WhatIf(change, on: cluster, observation: observation, basis: source)
      } catch {
        throw Failure("\(error)", error.exitCode)
      }
    }
    var preview = Preview(finding, subject: target)
    // The cluster itself holds back a node in contact, unless it leaves without asking.
    if let lastCopy = finding.lastCopy, !lastCopy.isInContact || verb == "fail" {
      preview.costsAvailability = true
      preview.losses?.others.append("the objects that only \(target) may have")
    }
    return preview
  }
}
