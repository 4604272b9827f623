/// The program that installs a system's packages. muster only names it in advice.
package enum PackageInstaller: String, CaseIterable, Sendable {
  case apt = "apt-get"
  case dnf, zypper

  /// A package that muster may need, by its name in Debian.
  package enum Package: String, Sendable {
    case bzip2, conntrack, containerd, curl, gzip, iptables, nftables, zstd
    case certificates = "ca-certificates"
    case iproute = "iproute2"
    case networkPlugins = "containernetworking-plugins"
    case ssh = "openssh-client"
    case wireGuard = "wireguard-tools"
    case xz = "xz-utils"
  }

  /// That of this machine. On a system with none of them, the advice is Debian's.
  package static var current: PackageInstaller {
    allCases.first { LocalMachine.find($0.rawValue) != nil } ?? .apt
  }

  /// Returns the command that installs some packages.
  package func command(installing packages: Set<Package>) -> String {
    // With the recommendations of wireguard-tools, apt may install another kernel.
    let options = self == .apt && packages.contains(.wireGuard) ? ["--no-install-recommends"] : []
    return ([rawValue, "install"] + options + packages.map(name).sorted()).joined(separator: " ")
  }

  private func name(of package: Package) -> String {
    switch (self, package) {
    case (.apt, _): package.rawValue
    case (_, .conntrack): "conntrack-tools"
    case (_, .ssh): "openssh-clients"
    case (_, .xz): "xz"
    case (.dnf, .iproute): "iproute"
    case (.dnf, .iptables): "iptables-nft"
    case (.zypper, .networkPlugins): "cni-plugins"
    default: package.rawValue
    }
  }
}
