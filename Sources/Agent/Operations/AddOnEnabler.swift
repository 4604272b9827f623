import Basics
import FeatureKit
import IngressFeature
import Kubernetes
import Membership
import NodeKit
import Platform
import Projections
import Rules

/// Checks that an add-on can be turned on, and waits until it works.
struct AddOnEnabler: NodeOperation {
  /// Its image has to be pulled first.
  private static let startLimit = Duration.seconds(180)
  private static let silentWait = Duration.seconds(20)

  let agent: RunningNode

  init(_ agent: RunningNode) { self.agent = agent }

  // MARK: Before

  /// Throws why the add-ons of a plan would do harm, or would not work.
  /// - Returns: notes for the operator.
  func check(_ plan: RolloutPlan, in cluster: Cluster) async throws -> [String] {
    func begins(_ addOn: AddOn) -> Bool { plan.turnsOn(addOn) && !cluster.setup.has(addOn) }
    var notes: [String] = []
    if begins(.networkPolicy) { notes += try await checkPolicies(isForced: plan.isForced) }
    if begins(.ingress) { try await checkIngress(plan, in: cluster) }
    notes += try checkIngressNodes(plan, in: cluster)
    if begins(.metricsServer) { try await checkMetricsServer() }
    let endsNetwork = plan.changes.contains(Setting(AddOn.network.rawValue, isOn: false))
    if endsNetwork, cluster.setup.has(.dns) {
      notes.append(
        "note: muster's DNS listens at port \(KubernetesNames.dnsPort) of the nodes. With another "
          + "network, NetworkPolicies must allow that in place of port 53 of the kube-dns pods. "
          + "Or run DNS as pods: see \"another network plugin\" in the manual's AddOns.md")
    }
    return notes
  }

  /// Fetches the tools that a plan needs, and asks the CA for certificates.
  /// - Returns: notes for the operator.
  func prepare(_ plan: RolloutPlan, in cluster: Cluster) async throws -> [String] {
    var next = cluster.setup
    for change in plan.changes { next.settings[change.key] = change.value.map { .init($0, at: 0) } }
    let keys = plan.changes.map(\.key)
    let isForCertificates = next[\.acmeEmail] != nil && keys.contains { $0.hasPrefix("acme.") }
    var notes: [String] = []
    do {
      if isForCertificates {
        notes.append("note: " + (try await IngressCertificates(access).terms(of: next)))
        notes += try await IngressCertificates(access).replacements(from: cluster.setup, to: next)
      }
      for pin in Tool.pins
      where keys.contains(pin.key) && next[pin.key] != nil || pin == .lego && isForCertificates {
        let tools = Tool.versions(of: pin, chosen: next[pin.key])
        let program = try await ToolDistributor(access).program(oneOf: tools)
        if pin == .lego {
          notes += try await CertificateOrderer(access).checkProvider(of: next, program: program)
        }
      }
    } catch {
      throw refusal("\(error)")
    }
    if Companion.allCases.contains(where: { keys.contains(SettingKey.version + $0.rawValue) }),
      let release = next.programs?.release
    {
      notes.append(
        "note: the nodes get that version with the next upgrade: muster upgrade \(release)")
    }
    return notes
  }

  private func refusal(_ reason: String) -> Failure {
    Failure("nothing was changed: \(reason)", .refused)
  }

  private func checkPolicies(isForced: Bool) async throws -> [String] {
    let names = try await agent.kubernetes.list(NetworkPolicy.all).map(\.fullName)
    guard !names.isEmpty else { return [] }
    if isForced { return ["note: these NetworkPolicies take effect: \(shortList(names))"] }
    throw refusal(
      "these NetworkPolicies would take effect, and may cut pods off: \(shortList(names)). To see "
        + "them: muster kubectl describe networkpolicies -A. To go on:\n"
        + "  muster enable network-policy --force")
  }

  private func checkMetricsServer() async throws {
    let apis = try await agent.kubernetes.list(MetricsServerController.apiQuery)
    guard let other = apis.first(where: { !$0.metadata.isManaged }) else { return }
    throw refusal(
      "the cluster has a metrics-server already. Keep it, or uninstall it with its APIService "
        + other.fullName)
  }

  private func checkIngress(_ plan: RolloutPlan, in cluster: Cluster) async throws {
    let classes = try await agent.kubernetes.list(Manifest<Kinds.IngressClass>.all)
    if let rival = IngressController.rival(among: classes) {
      throw refusal(
        "the cluster has an ingress controller already. Keep it, or uninstall it with its "
          + "IngressClass \(rival)")
    }
    let guardKey = SettingTable.rows.ingressGuard.name
    let isGuarded =
      plan.changes.first { $0.key == guardKey }.map { $0 != Setting(guardKey, isOn: false) }
      ?? cluster.setup[\.ingressGuard]
    if isGuarded,
      let open = IngressController.openSite(
        among: try await agent.kubernetes.list(Ingress.all), classes: classes)
    {
      throw refusal(open)
    }
    let getsPool = plan.changes.contains { $0.key == SettingKey.pool && $0.value != nil }
    guard cluster.setup.balancesLoad, cluster.setup.pool == nil, !getsPool,
      let user = try await userOfPorts(
        on: plan.ingressNodes ?? cluster.setup[\.ingressNodes], cluster)
    else { return }
    throw refusal(
      "\(user) port 80 or 443 at the nodes' addresses. Free the port, or give the ingress an "
        + "address of its own: muster set \(SettingKey.pool)=FIRST-LAST")
  }

  private func checkIngressNodes(_ plan: RolloutPlan, in cluster: Cluster) throws -> [String] {
    let members = cluster.nodes.filter { $0.runs(.kubelet) }
    let chosen = plan.ingressNodes ?? []
    if let stranger = chosen.first(where: { !members.map(\.name).contains($0) }) {
      throw refusal("no node \(quoted(stranger)) runs pods. See: muster nodes")
    }
    let workers = members.filter { !$0.isControlPlane }.map(\.name).filter(chosen.contains)
    return workers.isEmpty
      ? [] : ["note: with the ingress, \(shortList(workers)) can read every Secret"]
  }

  /// Returns who keeps the ingress from the nodes' own addresses, with a verb; nil if nobody does.
  /// - Parameter chosen: the nodes that are to run it; none for the servers.
  private func userOfPorts(on chosen: [String], _ cluster: Cluster) async throws -> String? {
    let query = ObjectQuery<Service>(fields: ["spec.type": "LoadBalancer"])
    let other = try await agent.kubernetes.list(query).first { service in
      service.isBalanced && !service.ports.isDisjoint(with: IngressController.ports)
    }
    if let other { return "the Service \(other.fullName) has" }
    let members = LoadBalancerController.servingMembers(of: cluster).filter {
      chosen.isEmpty ? $0.isControlPlane : chosen.contains($0.name)
    }
    var failure: (any Error)?
    for member in members {
      do {
        let ports = try await FloatingAddresses(agent).ports(of: member)
        if ports.used.isDisjoint(with: IngressController.ports) { return nil }
      } catch {
        // One node with free ports is enough, so another may be away.
        failure = error
      }
    }
    if let failure { throw failure }
    return members.isEmpty ? nil : "binaries on \(shortList(members.map(\.name))) have"
  }

  // MARK: Afterwards

  /// Waits until the add-ons of a plan that run as pods work.
  /// - Returns: why new pods fail while the old ones serve; nil if they work.
  func awaitPods(of plan: RolloutPlan, on node: ControlPlane, _ report: ProgressHandler)
    async throws -> String?
  {
    guard let controllers = node.kubernetes.value?.controllers else { return nil }
    let setup = await node.cluster().setup
    for addOn in [AddOn.ingress, .metricsServer]
    where setup.has(addOn) && (plan.turnsOn(addOn) || !plan.changes(toPodsOf: addOn).isEmpty) {
      let rejection = try await wait(for: addOn, report) {
        let condition =
          addOn == .ingress
          ? controllers.controller(IngressController.self)?.condition
          : controllers.controller(MetricsServerController.self)?.condition
        return condition?.setupIndex ?? 0 >= setup.index ? condition?.finding : nil
      }
      if let rejection { return rejection }
    }
    return nil
  }

  private func wait(
    for addOn: AddOn, _ report: ProgressHandler, finding: () -> AddOnCondition.Finding?
  ) async throws -> String? {
    let deadline = Deadline(after: Self.startLimit)
    let silence = Deadline(after: Self.silentWait)
    var problem: Alert?
    var said: Set<String> = []
    report(ProgressLine(progress: "start the pods of \(addOn.rawValue)"))
    while !deadline.hasPassed {
      switch finding() {
      case .works(let sentence):
        report(ProgressLine(output: sentence))
        return nil
      case .rejects(let alert): return alert.text
      case .fails(let alert), .restarts(let alert): problem = alert
      case nil: break
      }
      if let problem, silence.hasPassed, said.insert(problem.text).inserted {
        report(ProgressLine(progress: "waiting: \(problem.text)"))
      }
      try await Task.sleep(for: .milliseconds(250))
    }
    throw Failure(
      "\(addOn.rawValue) is on, but \(problem?.text ?? "Kubernetes does not answer"). muster keeps "
        + "trying.\nnext: \(problem?.fix ?? "muster status")", .timedOut)
  }
}

extension RolloutPlan {
  /// The new value of `ingress.nodes`; nil if the plan has none.
  fileprivate var ingressNodes: [String]? {
    changes.first { $0.key == SettingTable.rows.ingressNodes.name }.map {
      $0.value.map(TypedValue.items) ?? []
    }
  }

  fileprivate func turnsOn(_ addOn: AddOn) -> Bool {
    changes.contains(Setting(addOn.rawValue, isOn: true))
  }

  /// Returns the changes with which the pods of an add-on start anew.
  func changes(toPodsOf addOn: AddOn) -> [Setting] {
    changes.filter { change in
      addOn == .ingress
        ? change.key == Pin.traefik.key || change.key.hasPrefix(SettingKey.traefik)
        : change.key == Pin.metricsServer.key
    }
  }
}
