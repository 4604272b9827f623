import Membership

/// How kube-proxy writes its rules. muster always names the mode, so that no upgrade of Kubernetes
/// changes it.
package enum ProxyMode {
  static let flag = "proxy-mode"
  /// The setting with that flag.
  package static let key: String = "\(Component.proxy.rawValue).\(flag)"
  /// The mode without that setting.
  static let usual = "iptables"
  /// The mode of a new cluster whose kernel lacks the extensions of iptables.
  package static let nftables: String = "nftables"

  /// Returns whether a node needs those extensions with a value of the setting.
  package static func needsIptables(_ mode: String?) -> Bool { mode?.lowercased() != nftables }
}
