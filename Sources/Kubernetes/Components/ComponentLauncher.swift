import Membership

/// A component that runs.
struct ComponentProcess: Sendable {
  let component: Component
  let pid: Int32
  /// As in `ComponentNode`.
  let scope: String
  let inputs: ComponentInputs
  /// Tells it from a later process with the same id.
  let startTime: UInt64?
}

/// Starts, finds and stops the components of one data directory. `SystemLauncher` is the real one.
protocol ComponentLauncher: Sendable {
  /// Asks a program for its version.
  func release(of program: String) async throws -> KubernetesRelease
  /// Reserves the machine's one place for muster's containerd, or throws why it must not start.
  func claimRuntime() throws
  /// Makes the `UsualSocket`, unless the machine has another runtime.
  func linkRuntime() throws

  /// Returns the components that run, also those that an earlier agent started.
  /// - Throws: if that is not known.
  func running() throws -> [ComponentProcess]
  /// Starts a component; returns nil if it has ended already.
  func start(_ plan: ComponentPlan, program: String, inputs: ComponentInputs) async throws
    -> ComponentProcess?
  /// Returns how a process ended; nil while it runs.
  func ending(of process: ComponentProcess) -> String?
  /// Ends a process by force: at once, or after ten seconds in which it may end by itself.
  func stop(_ process: ComponentProcess, isOrderly: Bool) async

  /// Returns the command that shows a component's output.
  func outputCommand(_ component: Component) -> String
  /// Returns the end of a component's output.
  func lastLines(_ component: Component) async -> [String]
  /// Moves the content of a large log file to a second one.
  func rotateLog(_ component: Component)
}

extension ComponentLauncher {
  /// Stops processes. The API server is the last, so that the others can still write.
  /// - Parameter hasDatastore: whether the API server has the datastore that its clients know.
  func stopAll(_ processes: [ComponentProcess], hasDatastore: Bool) async {
    await stopTogether(processes.filter { $0.component != .apiserver }, isOrderly: true)
    await stopTogether(processes.filter { $0.component == .apiserver }, isOrderly: hasDatastore)
  }

  private func stopTogether(_ processes: [ComponentProcess], isOrderly: Bool) async {
    await withDiscardingTaskGroup { stops in
      for process in processes {
        stops.addTask { await stop(process, isOrderly: isOrderly) }
      }
    }
  }
}
