import Membership
import Transport

/// The rules of all components of one supervisor.
struct ComponentRuleSet {
  let containerd = ContainerdRules()
  let apiServer = APIServerRules()
  let leaseHolder = LeaseHolderRules()
  let kubelet = KubeletRules()
  let kubeProxy = KubeProxyRules()
  let coreDNS = CoreDNSRules()

  subscript(component: Component) -> ComponentRules {
    switch component {
    case .containerd: containerd
    case .apiserver: apiServer
    case .controllers, .scheduler: leaseHolder
    case .kubelet: kubelet
    case .proxy: kubeProxy
    case .dns: coreDNS
    }
  }
}

/// The rules of an ordinary client of the API server. A subclass overrides what is special about
/// its component, and keeps the state for that.
///
/// All methods run on the supervisor's actor. A command can interleave with one only where it
/// awaits the host, the launcher, the probe or the clock.
class ComponentRules {
  /// Returns whether the component is to run, provided that the directory has its program.
  func isEnabled(on supervisor: isolated Supervisor) -> Bool { true }

  /// The credentials with which the component is asked whether it is ready.
  var readinessCredentials: ClientCredentials? { nil }

  /// The least time between two such questions while it is stable and no command runs. Every round
  /// sees whether its process has ended.
  var readinessInterval: Duration { .seconds(5) }

  /// Returns whether a running process is ready, if it has no page that says so.
  func isReadyWithoutPage(on supervisor: isolated Supervisor) -> Bool { true }

  // MARK: The steps of a round, in their order

  /// Stops the component if it has to stay away, and returns whether it has to.
  func withhold(_ state: ComponentState, on supervisor: isolated Supervisor) async -> Bool { false }

  /// Sees the answer of a process before it is judged, and may stop the process.
  func didAnswer(
    _ answer: RestartPolicy.Answer, _ state: ComponentState, on supervisor: isolated Supervisor
  ) async {}

  /// Runs with or without a process, and may set `mustRestart`.
  func didObserve(_ state: ComponentState, on supervisor: isolated Supervisor) async {}

  /// Returns false to leave the component and its files as they are in this round.
  func mayPlan(_ state: ComponentState, on supervisor: isolated Supervisor) -> Bool { true }

  /// Returns whether the component has to be planned so that it reaches no API server.
  func isDetached(on supervisor: isolated Supervisor) -> Bool { false }

  /// Adds to the facts about the machine, from which the plan is made.
  func willPlan(_ state: ComponentState, on supervisor: isolated Supervisor) async throws {}

  /// Runs if the new plan has another program, other flags or other files.
  func inputsWillChange(on supervisor: isolated Supervisor) {}

  /// Throws why the new plan cannot run. The old process then goes on.
  func didPlan(_ state: ComponentState, on supervisor: isolated Supervisor) throws {}

  /// Returns whether the other components let this one start or restart now.
  func mayStart(_ state: ComponentState, on supervisor: isolated Supervisor) async -> Bool {
    supervisor.rules.apiServer.admits(client: state, on: supervisor)
  }

  /// Forgets what concerns the last process. Runs after every stop, and before every start.
  func didStop() {}

  /// Throws why the process must not start.
  func willStart(on supervisor: isolated Supervisor) throws {}

  /// Returns a line of a failed process's output as the operator should read it.
  func explained(_ line: String, on supervisor: isolated Supervisor) -> String { line }

  // MARK: Before and after the rounds

  /// Sees the process and the records that the last agent left behind.
  func roundsWillBegin(_ state: ComponentState, on supervisor: isolated Supervisor) {}

  /// Adds to the records for the next agent.
  func roundsDidEnd(on supervisor: isolated Supervisor) {}

  /// Runs when the `ComponentState` is replaced, as after an operator has stopped Kubernetes.
  func reset() { didStop() }

  // MARK: Commands

  /// A command does not wait for the component while one of these cannot be started.
  var prerequisites: [Component] { [] }

  /// The component whose restart may end this one. A command for both forgives that once.
  var mayEndWith: Component? { nil }

  /// Returns whether the pods have to leave the node before such an upgrade.
  func needsDrain(from old: KubernetesRelease, to new: KubernetesRelease) -> Bool { false }

  /// Waits for further effects of new settings, once the component is ready with them.
  func confirmSettings(on supervisor: isolated Supervisor) async throws {}
}
