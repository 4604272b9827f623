import Basics
import Logging
import Membership
import NodeKit
import Platform

/// The kubelet waits for its runtime, and for the cluster's word that its machine is not fenced. It
/// registers only once, so it restarts when its Node is deleted.
///
/// Static pods need not wait for that word, since no fence moves them. Until it comes, their
/// kubelet is *detached*: it has a server at which nothing listens. A kubelet without any server
/// would delete the volumes of all other pods.
final class KubeletRules: ComponentRules {
  /// The Node of a node that leaves is deleted, too. Its components stop within this time.
  private static let deletionGrace = Duration.seconds(3)
  /// The time that the network has to follow new settings.
  private static let networkLimit = Duration.seconds(60)

  private static let staticPodFlag = "pod-manifest-path"

  /// Whether the process may have registered its Node, and since when that is gone.
  private var mayBeRegistered = false
  private var unregisteredSince: Instant?
  /// What the machine's containerd said when the kubelet last started.
  private var runtime: RuntimeFacts?
  private var survey = WildcardSurvey()

  // MARK: Its Node and its pods

  override func roundsWillBegin(_ state: ComponentState, on supervisor: isolated Supervisor) {
    mayBeRegistered = supervisor.hasAttachedKubelet
  }

  override func didStop() { mayBeRegistered = false }

  override func reset() {
    super.reset()
    unregisteredSince = nil
  }

  override func didObserve(_ state: ComponentState, on supervisor: isolated Supervisor) async {
    checkRegistration(state, on: supervisor)
    if state.process != nil { notePods(on: supervisor) }
  }

  /// Has the kubelet restarted if its Node is gone. A kubelet that has never registered keeps
  /// trying by itself.
  private func checkRegistration(_ state: ComponentState, on supervisor: isolated Supervisor) {
    let exists = supervisor.prerequisites.hasNode
    if exists == true, supervisor.hasAttachedKubelet { mayBeRegistered = true }
    guard exists == false, mayBeRegistered else {
      unregisteredSince = nil
      return
    }
    let now = supervisor.now
    let since = unregisteredSince ?? now
    unregisteredSince = since
    guard now - since >= Self.deletionGrace else { return }
    supervisor.logger.warning(
      "the Node \(supervisor.node.name) was deleted; the kubelet restarts to register again")
    state.mustRestart = true
    mayBeRegistered = false
  }

  /// Notes for `PodRemoval` that this node's kubelet runs.
  private func notePods(on supervisor: isolated Supervisor) {
    let directory = supervisor.node.directory
    let mark = PodRemoval.mark(in: directory)
    let removesPods = supervisor.runs(.containerd) || supervisor.records.has(.network)
    guard removesPods, !directory.exists(mark) else { return }
    do { try directory.write([], to: mark) } catch {
      supervisor.logger.debug("\(error); the next round tries again")
    }
  }

  // MARK: Its fence and its runtime

  override func mayPlan(_ state: ComponentState, on supervisor: isolated Supervisor) -> Bool {
    if supervisor.hasAttachedKubelet {
      // The cluster is asked only before the first start.
      supervisor.prerequisites.noteComeback(.allowed)
      return true
    }
    if supervisor.awaitsComeback {
      guard case .refused = supervisor.prerequisites.comeback, hasStaticPods(on: supervisor) else {
        return false
      }
    } else if state.inputs?.isDetached == true {
      state.nextCheck = .zero
    }
    // Before muster's containerd listens, the kubelet would end at once.
    return !supervisor.runs(.containerd) || supervisor.probe.hasRuntime(at: OwnRuntime.socket)
  }

  private func hasStaticPods(on supervisor: isolated Supervisor) -> Bool {
    let key = "\(Component.kubelet.rawValue).\(Self.staticPodFlag)"
    return supervisor.records.settings(of: .kubelet)[key] != nil
      || supervisor.records.provenFlags[.kubelet]?[Self.staticPodFlag] != nil
  }

  override func isDetached(on supervisor: isolated Supervisor) -> Bool { supervisor.awaitsComeback }

  /// The kubelet needs the same cgroup driver as the machine's containerd.
  override func willPlan(_ state: ComponentState, on supervisor: isolated Supervisor) async throws {
    if state.process == nil || state.mustRestart { supervisor.records.hasKubeletOfWorker = nil }
    supervisor.machine.kubeletRole = supervisor.records.hasKubeletOfWorker.map {
      $0 ? .worker : .controlPlane
    }
    await surveySearchDomains(on: supervisor)
    followSecondAddress(on: supervisor)
    guard supervisor.machine.ownRuntime == nil else { return }
    guard state.process == nil || runtime == nil else { return }
    if supervisor.probe.hasRuntime(at: ComponentPlan.defaultRuntime) {
      runtime = try await supervisor.probe.askRuntime()
    } else {
      runtime = RuntimeFacts(configuration: try RuntimeFacts.file, version: "")
    }
    supervisor.machine.usesSystemdCgroups = runtime?.usesSystemd == true
  }

  override func didPlan(_ state: ComponentState, on supervisor: isolated Supervisor) throws {
    guard let socket = state.plan?.runtime, state.isOutdated,
      !supervisor.probe.hasRuntime(at: socket)
    else { return }
    // muster's containerd has just restarted, and replaces the socket that `mayPlan` saw.
    if supervisor.runs(.containerd), socket == OwnRuntime.socket { return }
    state.inputs = nil
    state.nextCheck = .zero
    throw ComponentProblem(
      text: "there is no container runtime at \(escapedForDisplay(socket))",
      fix: PackageInstaller.current.command(installing: [.containerd]))
  }

  override func willStart(on supervisor: isolated Supervisor) {
    guard supervisor.runs(.containerd), let release = supervisor.programs[.kubelet]?.release,
      release.minor >= UsualSocket.firstMinor
    else { return }
    do { try supervisor.launcher.linkRuntime() } catch {
      supervisor.logger.warning("the metrics of containers will lack their names: \(error)")
    }
  }

  // MARK: Its addresses

  private func followSecondAddress(on supervisor: isolated Supervisor) {
    let pods = PodRanges(supervisor.records.settings(of: .kubelet)[SettingKey.podRange])
    let isIPv6 = !supervisor.node.isIPv6
    var second: SecondAddress?
    if pods?.whole.count == 2 {
      let own = supervisor.probe.addresses
      let known = supervisor.records.secondAddress
      second = known?.host?.isIPv6 == isIPv6 ? known : SecondAddress(isIPv6: isIPv6, among: own)
      second?.follow(own)
    }
    supervisor.records.secondAddress = second
    supervisor.machine.secondAddress = second?.host
  }

  // MARK: Its search domains

  private func surveySearchDomains(on supervisor: isolated Supervisor) async {
    // A node on loopback shares its machine, and sends nothing to the machine's network.
    guard !supervisor.node.address.isLoopback, !supervisor.node.listen.isLoopback else { return }
    let known = supervisor.records.wildcards ?? []
    survey = await survey.renewed(for: supervisor.machine, by: supervisor.probe, at: supervisor.now)
    let found = survey.wildcards(after: known)
    for domain in found where !known.contains(domain) {
      supervisor.logger.notice("every name in the search domain \(domain) resolves")
    }
    supervisor.records.wildcards = found.isEmpty ? nil : found
    supervisor.machine.wildcards = found
  }

  /// Says why pods may get wrong addresses for outside names; nil if they do not.
  func searchNote(on supervisor: isolated Supervisor) -> String? {
    guard let plan = supervisor.states[.kubelet]?.plan, plan.flags["resolv-conf"] == nil,
      !plan.files.contains(.resolver)
    else { return nil }
    return survey.unansweredNote(except: plan.machine.wildcards)
  }

  // MARK: Rollouts

  override func needsDrain(from old: KubernetesRelease, to new: KubernetesRelease) -> Bool {
    new.minor != old.minor
  }

  /// The network follows the kubelet's settings, so the kubelet's turn waits for it.
  override func confirmSettings(on supervisor: isolated Supervisor) async throws {
    let deadline = supervisor.now + Self.networkLimit
    try await supervisor.wait {
      let isPending = supervisor.records.has(.network) && supervisor.prerequisites.network.isPending
      return !isPending || supervisor.now > deadline
    }
    let network = supervisor.prerequisites.network
    if supervisor.records.has(.network), network.address == nil {
      throw Failure("the network of the pods: \(network.problem ?? "this node got no pod CIDR")")
    }
  }

  // MARK: Status

  func trouble(on supervisor: isolated Supervisor) -> String? {
    guard supervisor.awaitsComeback, case .refused(let why) = supervisor.prerequisites.comeback
    else {
      return nil
    }
    return "the kubelet waits: \(why)"
  }

  func note(on supervisor: isolated Supervisor) -> String? {
    guard let release = supervisor.programs.main?.release else { return nil }
    return runtime?.misfit(with: release)
  }
}

extension Supervisor {
  /// Whether the kubelet has to wait until the cluster allows its start.
  package var awaitsComeback: Bool {
    let hasFailover = SettingTable.rows.failover.value(in: records.settings(of: .kubelet))
    return hasFailover && prerequisites.comeback != .allowed && !hasAttachedKubelet
  }

  /// Whether a kubelet runs that calls the cluster's API servers.
  var hasAttachedKubelet: Bool { states[.kubelet]?.process?.inputs.isDetached == false }
}
