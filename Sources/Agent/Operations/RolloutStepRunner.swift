import Basics
import FeatureKit
import Kubernetes
import Logging
package import Membership
package import NodeKit
import Platform
import Rules
import SoftwareFeature

/// This node's part in a rollout. The leader only says when to look: what to do comes from a
/// confirmed state, so a leader that was deposed cannot have a node restart or reboot.
package struct RolloutStepRunner: NodeOperation {
  let agent: RunningNode

  package init(_ agent: RunningNode) { self.agent = agent }

  /// Throws why this node could not take part.
  /// - Returns: the release that it would run after an upgrade; else an empty text.
  package func check(_ plan: RolloutPlan, withFiles: Bool) async throws -> String {
    if withFiles, case .controlPlane(let node) = mode {
      let cluster = await node.cluster()
      let named = plan.changes.compactMap { SettingKey.fileDigest(in: $0.value) }
      try await SettingsInstaller(agent).fetch(cluster.setup.files.union(named), in: cluster)
    }
    if plan.task.takesMachines, !ServiceNotification.isRunBySystemd {
      throw Failure("systemd does not run its agent, which would not come back", .refused)
    }
    if let release = plan.release {
      // Otherwise the new release would get the blame for a component that has failed before.
      try await agent.supervisor.value?.awaitComponents()
      try await MusterInstaller(access).check(release, withFiles: withFiles)
      return ""
    }
    guard agent.componentNode != nil else { return "" }
    var plan = plan
    if let set = plan.programs {
      plan.directory = try await ProgramDistributor(access).path(of: set)
    }
    let release = try await ComponentCluster(agent).requireSupervisor().check(plan)
    if plan.changes.contains(Setting(AddOn.dns.rawValue, isOn: true)), file.role == .controlPlane {
      try await requireNoDNS()
    }
    for tarball in plan.tarballs {
      try await TarballDistributor(access).prepare(tarball, fetches: withFiles)
    }
    return release?.description ?? ""
  }

  private func requireNoDNS() async throws {
    let address: String?
    do { address = try await agent.kubernetes.dnsAddress() } catch {
      throw Failure(
        "it is not known whether the cluster has a DNS: \(ChangeFailure(error)). "
          + "See: muster status")
    }
    guard address != nil else { return }
    throw Failure(
      "the cluster has a DNS already. First: muster kubectl -n kube-system delete "
        + "service,deployment,daemonset -l k8s-app=kube-dns", .refused)
  }

  /// Begins this node's turn unless it has begun, and waits some seconds for its outcome.
  package func take(_ request: StepRequest) async throws -> StepOutcome {
    var job = Job("rollout", in: file.cluster, index: request.index)
    job.stage = request.isDrained ? 1 : 0
    job.interrupts = false
    let result = try await agent.jobs.result(of: job, waiting: .seconds(3)) {
      await outcome(of: request)
    }
    if result == .pending { agent.jobs.forget(job) }
    return result ?? .pending
  }

  private func outcome(of request: StepRequest) async -> StepOutcome {
    let supervisor = agent.supervisor.value
    // The leader asks again, and `SettingsKeeper` reports settings that do not come.
    guard supervisor != nil || agent.componentNode == nil,
      var turn = try? await SettingsInstaller(agent).refresh().turn, turn.index == request.index
    else { return .pending }
    do {
      if let set = turn.programs.flatMap(ProgramSet.init), supervisor != nil {
        turn.folder = try await ProgramDistributor(access).path(of: set)
      }
      if let release = turn.release,
        let outcome = try await MusterInstaller(access).take(turn: turn.index, release)
      {
        return outcome
      }
      if turn.task == .reboot,
        let outcome = try await reboot(for: turn, mayBegin: request.isDrained || supervisor == nil)
      {
        return outcome
      }
      return try await supervisor?.take(turn, isDrained: request.isDrained) ?? .done
    } catch {
      return error.exitStatus.mayPass || Task.isCancelled || isStopping
        ? .pending : .failed(reason: Self.summary(of: "\(error)"))
    }
  }

  /// The log has room for a failure's first line, and for the last error among the component's own.
  private static func summary(of failure: String) -> String {
    let lines = failure.split(separator: "\n")
    let output = lines.filter { $0.hasPrefix(" ") }.map { $0.drop { $0 == " " } }
    let telling = output.last { $0.hasPrefix("E") || $0.hasPrefix("F") } ?? output.last
    let advice = lines.last { $0.hasPrefix("next: ") }.map { ". There: " + $0.dropFirst(6) }
    return (lines.first ?? "") + (telling.map { ": \($0)" } ?? "") + (advice ?? "")
  }

  /// Whether the upgrade of muster may be waiting for this agent.
  package var mayBeOnTrial: Bool { MusterInstaller(access).mayBeOnTrial }

  /// Reaches the leader, waits for the components, and tells the upgrade that this agent works.
  package func passTrial() async throws {
    let supervisor = agent.supervisor.value
    guard supervisor != nil || agent.componentNode == nil else {
      throw Failure("it has not begun with its components")
    }
    try await SettingsInstaller(agent).refresh()
    try await supervisor?.awaitComponents()
    try MusterInstaller(access).reportReady()
  }

  /// Returns whether this node is in the middle of its turn in the upgrade of muster.
  package func isInstalling() async throws -> Bool { try await MusterInstaller(access).isAtWork() }

  /// Returns whether this machine's operating system asks for a reboot.
  package func isRebootRequired() async throws -> Bool {
    // Debian and Ubuntu write the first, and SUSE the second.
    for path in ["/run/reboot-required", "/run/reboot-needed"] {
      if try await LocalMachine.status(of: path) != nil { return true }
    }
    guard LocalMachine.find("dnf") != nil else { return false }
    // Its exit code is 1 both for "yes" and for an error.
    let answer = try await LocalMachine.attempt(["dnf", "needs-restarting", "-r"])
    if answer.text.contains("Reboot is required") { return true }
    guard answer.code == 0 else { throw answer.failure(of: "dnf needs-restarting") }
    return false
  }

  /// Reboots this machine once for a rollout. Returns nil once it has.
  private func reboot(for turn: NodeSettings.RolloutStep, mayBegin: Bool) async throws
    -> StepOutcome?
  {
    guard ServiceNotification.isRunBySystemd else {
      throw Failure("systemd does not run the agent, which would not come back")
    }
    let path = directory.identity + "/reboot"
    let rollout = "\(file.cluster) \(turn.rollout) "
    let mark = rollout + (try await LocalMachine.text(of: "/proc/sys/kernel/random/boot_id") ?? "")
    let noted = try directory.read(path).map { String(decoding: $0, as: UTF8.self) } ?? ""
    if noted.hasPrefix(rollout), noted != mark { return nil }
    guard mayBegin else { return .needsDrain }
    try directory.write(Array(mark.utf8), to: path)
    logger.notice("this machine reboots, for the rollout at index \(turn.rollout)")
    do {
      try await LocalMachine.run(["systemctl", "reboot"])
    } catch {
      // A second request fails while the first is carried out.
      guard noted == mark || isStopping else {
        try directory.remove(path)
        throw error
      }
    }
    // The leader asks again at once, and each answer would request the reboot again.
    try await Task.sleep(for: .seconds(10))
    return .pending
  }

  // MARK: On the leader

  /// Returns how far a node is with its turn.
  package func ask(_ member: Member, _ request: StepRequest) async throws -> StepOutcome {
    try await access.call(API.takeStep(request), at: member, timeout: .seconds(8)) {
      try await take(request)
    }
  }
}
