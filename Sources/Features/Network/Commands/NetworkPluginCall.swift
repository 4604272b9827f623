import Glibc
import Membership
import NetworkFeature
import NodeKit
import Platform
import PodNetwork
import Rules

/// The container runtime's call of muster as a CNI plugin, for a new pod.
struct NetworkPluginCall {
  private let directory: DataDirectory

  init(directory: String) { self.directory = DataDirectory(directory) }

  func answer() async {
    do {
      let plugin = try PolicyPlugin(
        configuration: FileSystem.read(STDIN_FILENO, limit: 1 << 20) ?? [],
        sandbox: environment("CNI_CONTAINERID") ?? "", arguments: environment("CNI_ARGS") ?? "")
      if let pod = plugin.pod, !pod.uid.hasPrefix(KubernetesNames.probeUIDPrefix) {
        try await hold(pod)
      }
      Terminal.out(plugin.answer + "\n")
    } catch {
      Terminal.out(PolicyPlugin.answer(for: error) + "\n")
      exit(1)
    }
  }

  private func hold(_ pod: LocalPod) async throws {
    do { try await LocalClient(directory).call(API.guardPod(pod), timeout: .seconds(10)) } catch {
      Terminal.note("the pod starts without the agent: \(error)")
    }
    try await KernelPolicyFirewall(directory).requireGuard()
  }
}
