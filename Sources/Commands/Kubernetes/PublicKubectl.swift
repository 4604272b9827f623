import Glibc
import Kubernetes
import NodeKit
import Platform

/// A copy of kubectl for users without root, who cannot read the data directory.
enum PublicKubectl {
  private static let directory = "/var/cache/muster"
  private static let file = directory + "/kubectl"

  /// Whether this machine has the copy.
  static var exists: Bool { FileStatus(file) != nil }

  /// Copies the kubectl that muster has fetched, if the copy differs. A failure is only a warning.
  static func update(from data: DataDirectory) async {
    guard data.path == DataDirectory.defaultPath, geteuid() == 0 else { return }
    do {
      let store = ProgramStore(data)
      guard let set = try store.current, try store.missing(of: set, among: ["kubectl"]).isEmpty
      else { return }
      let source = store.path(of: set) + "/kubectl"
      try await LocalMachine.run(["install", "-DC", "-m", "755", source, file], .longTimeout)
    } catch {
      Terminal.note("warning: users without root may lack kubectl on this machine: \(error)")
    }
  }

  /// Runs kubectl with the user's own kubeconfig.
  /// - Parameter refusal: why the user cannot have the node's.
  static func run(_ program: ClientProgram, refusal: Failure) throws -> Never {
    guard program.options["--at"] == nil else { throw refusal }
    let hasKubeconfig =
      environment("KUBECONFIG") != nil || program.words.contains { $0.hasPrefix("--kubeconfig") }
      || environment("HOME").map { access($0 + "/.kube/config", R_OK) } == 0
    guard hasKubeconfig else {
      throw Failure(
        "\(refusal.message), or get a kubeconfig of your own:\n"
          + "mkdir -p ~/.kube && sudo muster user add $USER --role view >~/.kube/config")
    }
    guard let path = ClientProgram.find("kubectl", preferring: directory) else {
      throw Failure(
        "there is no kubectl that you may run. Put one into PATH, or have muster copy its own: "
          + "sudo muster config >/dev/null")
    }
    try program.run(path, as: "kubectl")
  }
}
