// Tries a saved firewall in an empty network namespace, which is as a boot finds the kernel.

import Platform

extension SavedFirewall {
  /// Exit codes that neither the shell nor `unshare` has.
  private static let refusedCode: Int32 = 71
  private static let unlistedCode: Int32 = 72
  /// Like kube-proxy, it lists one shared chain, and looks for a rule in the others.
  private static let script = """
    "$@" || exit \(refusedCode)
    case $(
      exec 2>&1
      iptables --wait -t nat -S POSTROUTING
      for chain in INPUT FORWARD OUTPUT; do iptables --wait -C $chain -j RETURN; done
      for chain in PREROUTING OUTPUT; do iptables --wait -t nat -C $chain -j RETURN; done
    ) in
      *"is incompatible"* | *"Parsing nftables rule failed"*) exit \(unlistedCode) ;;
    esac
    """

  /// Loads the file there. The machine's own firewall stays as it is.
  /// - Parameter isMixed: whether it, or a file that it includes, has rules of Kubernetes.
  func tried(isMixed: Bool, _ options: ProgramOptions) async -> Trial {
    guard LocalMachine.find(loader[0]) != nil else { return .unknown("\(loader[0]) is missing") }
    do {
      let answer = try await LocalMachine.attempt(
        ["unshare", "--net", "sh", "-c", Self.script, "sh"] + loader + [path], options)
      if answer.code == 0 { return .loads }
      if answer.code == Self.unlistedCode { return .blocksKubeProxy }
      guard answer.code == Self.refusedCode else { throw answer.failure(of: "unshare") }
      let error = answer.errorLines.first { $0.firstRange(of: "Error") != nil }
      let why = error.map(String.init) ?? answer.summary
      // The namespace also lacks the machine's devices and ipsets, which a boot may provide.
      if !isMixed, try await LocalMachine.attempt(check, options).code == 0 {
        return .unknown("it needs something that only the running machine has (\(why))")
      }
      return .refused(why)
    } catch {
      return .unknown("\(error)")
    }
  }
}
