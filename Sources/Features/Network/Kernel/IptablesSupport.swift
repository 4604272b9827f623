import Platform

/// Whether the kernel has the extensions that rules of iptables need.
package enum IptablesSupport {
  /// Tries a rule like those of kube-proxy, in a network namespace that ends with the trial.
  /// - Returns: why iptables cannot work, and what to do; nil if it works.
  package static func obstacle() async throws -> String? {
    let rule = "-A POSTROUTING -m comment --comment muster -m conntrack --ctstate NEW -j MASQUERADE"
    let trial = try await LocalMachine.attempt(
      ["unshare", "--net", "iptables", "--wait", "-t", "nat"]
        + rule.split(separator: " ").map(String.init))
    guard trial.code != 0 else { return nil }
    let signs = ["missing kernel module", "No chain/target/match", "do you need to insmod"]
    guard signs.contains(where: { trial.errors.firstRange(of: $0) != nil }) else {
      throw trial.failure(of: "iptables")
    }
    let advice =
      PackageInstaller.current == .dnf
      ? "Run: dnf install kernel-modules-extra-$(uname -r)"
      : "Install the modules of the running kernel, or reboot if it was upgraded"
    return "the kernel lacks modules for iptables (\(trial.summary)). \(advice)"
  }
}
