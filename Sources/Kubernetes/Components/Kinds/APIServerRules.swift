import Basics
import Logging
import Membership
import NodeKit
import Platform
import Transport

/// An API server is of use only with the datastore of its own agent. While another one is ready, it
/// therefore ends before the agent does, and does not come back while the agent keeps crashing.
///
/// An API server that gets SIGTERM leaves the Service `kubernetes`, finishes its requests and sends
/// its clients elsewhere. It needs the datastore for that.
final class APIServerRules: ComponentRules {
  /// How long it stays away after a withdrawal, and after crashes of the agent.
  fileprivate static let withdrawalHold = Duration.seconds(90)
  private static let holdPerCrash = Duration.seconds(15)
  private static let longestCrashHold = Duration.seconds(30)
  /// The time that an orphan has to find the datastore of the new agent.
  private static let orphanGrace = Duration.seconds(4)

  /// Until when it stays away if another one is ready.
  fileprivate var heldUntil = Instant.zero
  /// Whether the last round kept it from starting.
  private var isHeld = false
  /// Whether an earlier agent started the process, and it has not been ready since.
  private var isOrphan = false
  private var credentials: ClientCredentials?

  override var readinessCredentials: ClientCredentials? { credentials }
  /// The floating address and the other components follow its answers.
  override var readinessInterval: Duration { .zero }

  override func roundsWillBegin(_ state: ComponentState, on supervisor: isolated Supervisor) {
    isOrphan = state.process != nil
    if let crashes = supervisor.records.unsteadyStarts {
      heldUntil = supervisor.now + min(Self.holdPerCrash * crashes, Self.longestCrashHold)
    }
  }

  override func withhold(_ state: ComponentState, on supervisor: isolated Supervisor) async -> Bool
  {
    // With a full disk it would go on saying that it is ready, and refuse every write.
    let isBroken = await supervisor.host.isDatastoreBroken()
    let shouldStayAway = isBroken || supervisor.now < heldUntil
    isHeld = shouldStayAway ? await supervisor.host.hasOtherReadyAPIServer() : false
    guard isHeld else { return false }
    if state.process != nil { supervisor.logger.info("the API server withdraws") }
    await supervisor.stop(state, isOrderly: !isBroken)
    let text = "it is stopped while the datastore here has failed or has a full disk"
    state.obstacle = isBroken ? ComponentProblem(text: text, fix: "muster doctor") : nil
    return true
  }

  /// Restarts an API server that has outlived its agent, and stays unready although the datastore
  /// serves. After a long outage it looks for the datastore only every two minutes.
  override func didAnswer(
    _ answer: RestartPolicy.Answer, _ state: ComponentState, on supervisor: isolated Supervisor
  ) async {
    if answer == .ready { isOrphan = false }
    guard isOrphan, answer == .unready, supervisor.uptime >= Self.orphanGrace,
      await supervisor.host.isAvailable()
    else { return }
    supervisor.logger.info("the API server has not found the datastore again, and is restarted")
    await supervisor.stop(state, isOrderly: false)
  }

  override func inputsWillChange(on supervisor: isolated Supervisor) {
    credentials = supervisor.node.directory.readinessCredentials()
  }

  override func mayStart(_ state: ComponentState, on supervisor: isolated Supervisor) async -> Bool
  {
    true
  }

  override func didStop() { isOrphan = false }

  override func reset() {
    super.reset()
    isHeld = false
    credentials = nil
  }

  /// Returns whether a client may start. One that runs is replaced only once the API server has
  /// proven itself, so a bad release stops nothing else.
  func admits(client: ComponentState, on supervisor: isolated Supervisor) -> Bool {
    guard supervisor.node.role == .controlPlane, let server = supervisor.states[.apiserver] else {
      return true
    }
    if client.process != nil, !client.mustRestart { return server.isSettled }
    // If it is away, the proxy leads to other API servers.
    let isAwaited = supervisor.programs.main?.awaited.contains(.apiserver) == true
    let isAway = isHeld || isAwaited || server.failure != nil || server.obstacle != nil
    return server.isReady || isAway
  }

  /// Refuses a key of the cluster while only this node's `args/` have the key for the Secrets.
  func requirePossible(_ changes: [Setting], on supervisor: isolated Supervisor) throws {
    let needsKey = changes.contains {
      $0.key.hasPrefix("secrets.") || $0 == Setting(SettingKey.hardening, isOn: true)
    }
    let isShared = supervisor.records.settings(of: .apiserver)[SettingKey.ownEncryption] != nil
    guard supervisor.node.role == .controlPlane, needsKey, !isShared else { return }
    let flag = "encryption-provider-config"
    let proven = supervisor.records.provenFlags[.apiserver]?[flag]
    guard let own = supervisor.node.directory.ownFlag(flag, of: .apiserver) ?? proven else {
      return
    }
    throw Failure(
      "its args/ encrypt Secrets with a key of yours. Give that to the cluster first: muster set "
        + "\(SettingKey.ownEncryption)=\(escapedForDisplay(shellQuoted(own)))", .refused)
  }
}

extension Supervisor {
  /// Whether this node's API server said in the last round that it is ready.
  package var hasReadyAPIServer: Bool { states[.apiserver]?.isReady == true }

  /// Whether this node's API server has been ready for a while.
  package var hasSettledAPIServer: Bool { states[.apiserver]?.isSettled == true }

  /// Ends the API server in an orderly way if another one is ready, and starts none for a while.
  package func withdrawAPIServer() async {
    rules.apiServer.heldUntil = now + APIServerRules.withdrawalHold
    do { try await nextRound() } catch {
      logger.debug("the API server may not have withdrawn: \(error)")
    }
  }

  /// Lets the API server start again.
  package func resumeAPIServer() {
    rules.apiServer.heldUntil = .zero
    wake()
  }

  /// Ends the rounds, and withdraws the API server. The other components go on.
  package func endWithAgent() async {
    await end()
    guard let process = states[.apiserver]?.process, launcher.ending(of: process) == nil,
      await host.hasOtherReadyAPIServer()
    else { return }
    logger.info("the API server withdraws")
    await launcher.stop(process, isOrderly: true)
  }
}
