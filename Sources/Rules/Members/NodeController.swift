import Basics
import Membership
import Projections

/// Gives each member's Node its label, address and range, and ends what a drain has left there.
/// It also names the Nodes that a restore has left without a machine.
struct NodeController: Controller {
  /// Has the last address that muster gave a Node.
  static let addressAnnotation = "muster/address"
  /// Marks the taint of the setting `dedicated-servers`. An operator's own one stays.
  private static let dedicatedAnnotation = "muster/dedicated"
  /// For so long after its registration, a Node can ask for role labels.
  private static let rolePeriod = Duration.seconds(600)

  let name = "nodes"
  let needsLeadership = false

  func plan(_ pass: inout ControllerPass) {
    guard let nodes = pass.list(Node.all) else { return }
    let setup = pass.cluster.setup
    let numbers = setup.has(.network) ? setup.numbers : [:]
    for member in pass.cluster.nodes where member.runs(.kubelet) {
      guard let node = nodes[member.name] else { continue }
      let isLabelled = node.metadata.labels[KubernetesNames.controlPlaneLabel] != nil
      if isLabelled != member.isControlPlane {
        pass.update(node, to: "label the Node \(member.name)") {
          $0.metadata.labels[KubernetesNames.controlPlaneLabel] = member.isControlPlane ? "" : nil
        }
      }
      // Kubernetes lets this be set only once.
      if node.spec.podCIDR == nil, let number = numbers[member.id], let ranges = setup.podRanges {
        pass.update(node, to: "give the Node \(member.name) its range of pods") {
          $0.spec.podCIDRs = ranges[number].map(\.description)
          $0.spec.podCIDR = $0.spec.podCIDRs.first
        }
      }
      giveRoles(to: node, &pass)
      dedicate(node, if: member.isControlPlane && setup[\.dedicatedServers], &pass)
      warnOfBudgets(on: node, member, &pass)
      endDrain(of: node, member, &pass)
      giveAddress(to: node, member, &pass)
    }
    for node in nodes { warnIfLeftBehind(node, &pass) }
  }

  /// A kubelet may not set role labels, so it registers with others that stand for them.
  private func giveRoles(to node: Node, _ pass: inout ControllerPass) {
    let prefix = KubernetesNames.requestedRoleLabel
    let requests = node.metadata.labels.filter { $0.key.hasPrefix(prefix) }
    guard !requests.isEmpty,
      node.metadata.creationTimestamp
        > (pass.situation.wallTime - Self.rolePeriod).rfc3339
    else { return }
    pass.update(node, to: "give the Node \(node.fullName) its role labels") { node in
      for (key, value) in requests {
        let role = String(key.dropFirst(prefix.count))
        node.metadata.labels[key] = nil
        if !KubernetesNames.reservedRoles.contains(role) {
          node.metadata.labels[KubernetesNames.roleLabel + role] = value
        }
      }
    }
  }

  private func dedicate(_ node: Node, if isWanted: Bool, _ pass: inout ControllerPass) {
    let taint = Taint(key: KubernetesNames.controlPlaneLabel, effect: "NoSchedule")
    pass.update(node, to: "set the taints of the Node \(node.fullName)") { node in
      if isWanted, !node.has(taint) {
        node.add(taint)
        node.metadata.annotations[Self.dedicatedAnnotation] = "true"
      } else if !isWanted,
        node.metadata.annotations.removeValue(forKey: Self.dedicatedAnnotation) != nil
      {
        node.remove(taint)
      }
    }
  }

  private func warnOfBudgets(on node: Node, _ member: Member, _ pass: inout ControllerPass) {
    guard node.spec.unschedulable, let budgets = pass.listIfKnown(PodDisruptionBudget.all),
      !budgets.isEmpty,
      let pods = pass.listIfKnown(Pod.on(node: member.name))
    else { return }
    let movable = pods.filter { !$0.isOfNode && !$0.metadata.isEnding }
    for budget in budgets {
      let held = movable.filter(budget.holds).map(\.fullName)
      guard !held.isEmpty else { continue }
      let place = budget.metadata.namespace
      pass.alerts.append(
        Alert(
          ConditionID("drain-budget", kind: Alert.failover), of: budget.fullName,
          text: escapedForDisplay(
            "the disruption budget \(budget.fullName) blocks the drain of \(member.name): "
              + "it holds \(shortList(held))"),
          fix: "add a replica, or relax the budget. See: \(pass.kubectl) -n \(place) get pdb"))
    }
  }

  /// Its machine may come back, so only the operator can give its pods up. Kubernetes takes it for
  /// Ready at first, and sends requests there.
  private func warnIfLeftBehind(_ node: Node, _ pass: inout ControllerPass) {
    let name = node.fullName
    guard pass.isLeftBehind(name), let pods = pass.listIfKnown(Pod.on(node: name))
    else { return }
    let waiting = pods.filter { !$0.isOfNode && !$0.hasFinished }.map(\.fullName)
    guard node.isReady || !waiting.isEmpty else { return }
    let harm = waiting.isEmpty ? "may put pods there" : "keeps pods there: \(shortList(waiting))"
    pass.alerts.append(
      Alert(
        "node-object", of: name,
        text: escapedForDisplay(
          "\(name) has not joined the restored cluster, but Kubernetes \(harm)"),
        fix: "join \(name) again; if it is gone for good: \(pass.kubectl) delete node \(name)"))
  }

  private func endDrain(of node: Node, _ member: Member, _ pass: inout ControllerPass) {
    // The operator has uncordoned it after an interrupted drain.
    if !node.spec.unschedulable {
      pass.update(node, to: "remove a taint from the Node \(member.name)") { $0.remove(.leaving) }
    }
    let isOwnCordon = node.metadata.annotations[DrainController.cordonAnnotation] != nil
    guard isOwnCordon, !DrainController.isPaused(member, in: pass.cluster),
      let pods = pass.list(Pod.on(node: member.name))
    else { return }
    // The successor of an evicted pod would start beside it, and write to the same volume.
    let isWriterEnding = pods.contains { pod in
      pod.metadata.isEnding && !pod.hasFinished && !pod.isOnlyKept
        && (!pod.claims.isEmpty || pod.writesToMachine)
    }
    if isWriterEnding, node.spec.unschedulable { return }
    pass.update(node, to: "uncordon the Node \(member.name)") {
      $0.spec.unschedulable = false
      $0.metadata.annotations[DrainController.cordonAnnotation] = nil
    }
  }

  /// A kubelet reports only addresses of its own interfaces, so behind NAT it reports none.
  private func giveAddress(to node: Node, _ member: Member, _ pass: inout ControllerPass) {
    var host = member.record.endpoints.cluster.host
    if case .name = host {
      // Control-plane nodes may resolve a name differently, so the first one decides.
      guard node.address == nil, let resolved = pass.resolve(host), resolved != host else { return }
      host = resolved
    }
    let given = node.metadata.annotations[Self.addressAnnotation]
    let isFromKubelet = node.address != nil && node.address != given
    guard !isFromKubelet, !host.isLoopback, node.address != host.description else { return }
    pass.updateStatus(of: node, to: "give the Node \(member.name) its address") {
      $0.metadata.annotations[Self.addressAnnotation] = host.description
      $0.status.addresses = [
        .init(type: "InternalIP", address: host.description),
        .init(type: "Hostname", address: member.name),
      ]
    }
  }
}
