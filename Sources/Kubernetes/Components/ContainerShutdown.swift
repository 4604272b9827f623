import Platform
import PodNetwork

/// Ends the containers of muster's own runtime: each gets its preStop hook, its image's signal, and
/// its pod's grace period. It needs no kubelet. Without containerd, the signal is SIGTERM.
struct ContainerShutdown {
  /// The kubelet gives each container this annotation, and containerd passes it on to runc.
  static let graceAnnotation = "io.kubernetes.pod.terminationGracePeriod"
  /// Kubernetes's default, for a container that started without the annotation.
  private static let usualGrace = Duration.seconds(30)
  private static let pollInterval = Duration.milliseconds(100)

  /// What `runc state` prints.
  struct State: Decodable {
    var pid: Int32
    var status: String
    var annotations: [String: String]?

    /// How long it may take to end; nil if there is nothing to wait for. A pod's sandbox has to
    /// outlast its containers.
    var grace: Duration? {
      let isSandbox = annotations?["io.kubernetes.cri.container-type"] == "sandbox"
      guard status == "running", pid > 1, !isSandbox else { return nil }
      let seconds = annotations?[graceAnnotation].flatMap { UInt32($0) }
      return seconds.map { .seconds($0) } ?? usualGrace
    }
  }

  /// Nil unless containerd runs.
  let runtime: RuntimeSocket?
  let runc: String
  /// The directory in which runc has the containers.
  let root: String
  /// No container gets more time than this.
  let limit: Duration
  let warn: @Sendable (String) -> Void

  /// Ends and deletes all containers.
  /// - Throws: if one is left.
  func run() async throws {
    await terminate(try await LocalMachine.names(in: root))
    try await tryAll(LocalMachine.names(in: root)) { id in
      // The first attempt may meet the container's shim at the same work.
      if (try? await tool("delete", "--force", id)) != nil { return }
      do { _ = try await tool("delete", "--force", id) } catch {
        throw Failure(
          "the container \(id.prefix(12)) does not end (\(error)). It may wait for a disk or a "
            + "file server. Bring that back and repeat the command, or reboot")
      }
    }
  }

  /// Returns once every container has ended, or was killed at the end of its time.
  private func terminate(_ ids: [String]) async {
    await withDiscardingTaskGroup { endings in
      for id in ids {
        do {
          let state = try JSON.decode(State.self, Array(try await tool("state", id).utf8))
          guard let grace = state.grace else { continue }
          endings.addTask { await terminate(id, state, within: min(grace, limit)) }
        } catch {
          warn("the container \(id) got no SIGTERM, and is killed if it still runs: \(error)")
        }
      }
    }
  }

  private func terminate(_ id: String, _ state: State, within grace: Duration) async {
    var left = grace
    if state.annotations?[PreStopHook.annotation] != nil, grace > .zero {
      let end = Deadline(after: grace)
      do {
        try await PreStopHook(state.annotations ?? [:])?.run(
          exec: [runc, "--root", root, "exec", id], pid: state.pid, within: grace)
      } catch {
        warn("the preStop hook of the container \(id) has failed: \(error)")
      }
      guard Self.isRunning(state.pid) else { return }
      // As with the kubelet, a slow hook leaves two seconds.
      left = max(end.remaining, .seconds(2))
    }
    guard let runtime else { return await signal(id, state, within: left) }
    do { try await runtime.stopContainer(id, within: left) } catch {
      warn("containerd has not stopped the container \(id): \(error)")
      return await signal(id, state, within: left)
    }
    // The next kubelet would take the exit code of a Job's container for its result.
    do { try await runtime.removeContainer(id) } catch {
      warn("containerd keeps the exit code of the container \(id): \(error)")
    }
  }

  private func signal(_ id: String, _ state: State, within grace: Duration) async {
    do { _ = try await tool("kill", id, "TERM") } catch {
      return warn("the container \(id) got no SIGTERM, and is killed if it still runs: \(error)")
    }
    let deadline = Deadline(after: grace)
    repeat {
      guard (try? await Task.sleep(for: Self.pollInterval)) != nil, Self.isRunning(state.pid) else {
        return
      }
    } while !deadline.hasPassed
    do { _ = try await tool("kill", id, "KILL") } catch {
      warn("the container \(id) was not killed at the end of its grace period: \(error)")
    }
  }

  private func tool(_ arguments: String...) async throws -> String {
    try await LocalMachine.run([runc, "--root", root] + arguments)
  }

  /// A process that has ended has no namespaces, even before its parent has waited for it.
  private static func isRunning(_ pid: Int32) -> Bool {
    FileStatus("/proc/\(pid)/ns/mnt", followingLinks: true) != nil
  }
}
