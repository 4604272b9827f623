import Kubernetes
import Membership
import NodeKit
import Platform
import Projections

/// Runs a pod's dump command in its container, as `kubectl exec` would.
struct PodCommand {
  struct Container: Decodable {
    var id: String
    var status: String
    var annotations: [String: String]?
  }

  private static let limit = Duration.seconds(3600)

  private let dump: VolumeToSave.Dump
  private let runc: [String]

  init(_ dump: VolumeToSave.Dump, in directory: DataDirectory) throws {
    guard let runc = try directory.runc else {
      throw Failure("a dump command needs muster's own containerd")
    }
    self.dump = dump
    self.runc = runc
  }

  func run() async throws {
    let listed = try await LocalMachine.run(runc + ["list", "--format=json"])
    let container = try await Self.containers(in: listed, of: runc[0]).first { container in
      let names = ["sandbox-namespace", "sandbox-name", "container-name"].compactMap {
        container.annotations?["io.kubernetes.cri.\($0)"]
      }
      return container.status == "running"
        && names.joined(separator: "/") == "\(dump.pod)/\(dump.container)"
    }
    guard let container else {
      throw Failure("the container for the dump command of \(dump.pod) does not run")
    }
    // The command may have a password, so it is no argument. What it prints is not recorded either.
    let output = await LocalMachine.outcome(
      of:
        runc + ["exec", container.id, "sh"],
      .bulk(
        limit: Self.limit,
        input: "{\n\(dump.command)\n} </dev/null >/dev/null 2>&1\n"))
    guard output.code != 0 else { return }
    let end =
      output.ending == .timedOut ? "took more than an hour" : "ended with exit code \(output.code)"
    throw Failure("the dump command of \(dump.pod) \(end); try it with muster kubectl exec")
  }

  /// Reads runc's list, which is `null` without containers.
  static func containers(in listed: String, of runc: String) async throws -> [Container] {
    let line = listed.split(separator: "\n").last { $0.hasPrefix("[") || $0 == "null" } ?? ""
    if line == "null" { return [] }
    if let containers = try? JSON.decode([Container].self, Array(line.utf8)) { return containers }
    throw await LocalMachine.unknownAnswer(
      of: "runc list", listed, versionCommand: [runc, "--version"])
  }
}
