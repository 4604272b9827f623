package import Basics
import FoundationEssentials
import Membership
import NIOCore
package import NodeKit

/// The node on which components run.
package struct ComponentNode: Sendable {
  package private(set) var directory: DataDirectory
  var id: NodeID
  package private(set) var name: String
  var role: NodeRole
  /// The IP address at which other nodes reach it, and the one that its servers bind to.
  package internal(set) var address: Host
  var listen: Host
  /// The port of its API server, and further names and addresses of that server.
  var port = 6443
  var serverNames: [String] = []

  /// The port at which control-plane nodes reach every kubelet.
  package static let kubeletPort: UInt16 = 10250
  /// The host at which the other nodes call its API server.
  var endpoint: Host?
  /// Its proxy to all API servers; nil if it has none.
  var proxy: Address?

  /// Its cluster, id and role. Components must not outlive a change of the first two: they keep
  /// objects and credentials of their cluster in memory.
  var scope: String
  /// Whether muster has fetched its programs. Only then does it run a containerd among them.
  var hasManagedPrograms = false
  /// Why Kubernetes cannot use the node's address; nil if it can.
  var addressProblem: String?
  var marks = NodeMarks()

  /// Returns whether two scopes differ in the role at most.
  static func isSameMember(_ one: String?, _ other: String?) -> Bool {
    one != nil && one?.split(separator: "/").prefix(2) == other?.split(separator: "/").prefix(2)
  }

  /// Where components answer clients on this machine only. Nodes on loopback share a machine.
  var loopback: Host { address.isLoopback ? address : .ipv4(0x7f00_0001) }
  package var isIPv6: Bool { if case .ipv6 = address { true } else { false } }

  /// The node's own API server.
  var apiserver: Address? {
    Address(host: listen.isUnspecified ? .ipv4(0x7f00_0001) : listen, port: UInt16(clamping: port))
  }
  /// Where its own requests to Kubernetes go; nil on a worker without a proxy.
  package var anyAPIServer: Address? { proxy ?? (role == .worker ? nil : apiserver) }
}

extension ComponentNode {
  /// Returns nil if muster runs no Kubernetes on this node.
  package init?(_ settings: AgentSettings, _ file: NodeFile, hasProxy: Bool) {
    guard settings.kubernetes != nil, !settings.isArbiter, file.departed == nil,
      let id = file.nodeID
    else { return nil }
    let endpoint = settings.apiserverAddress
    self.init(
      directory: settings.dataDirectory.canonical, id: id, name: file.name,
      role: file.role == .worker ? .worker : .controlPlane, address: settings.address.resolved,
      listen: settings.listen.resolved, port: Int(endpoint.port),
      serverNames: ([settings.address, endpoint.host] + settings.chosenAddresses).map(
        \.description),
      endpoint: endpoint.host.resolved,
      proxy: hasProxy ? settings.proxyAddress : nil,
      scope: "\(file.cluster)/\(file.node)/\(file.role.rawValue)")
    hasManagedPrograms = settings.hasManagedPrograms
    marks = settings.options.marks
    if case .name(let name) = settings.address, name != "localhost",
      address.isLoopback || address == settings.address
    {
      addressProblem =
        "\(name) has no IP address here that other nodes can reach; correct /etc/hosts or DNS, or "
        + "give --address an IP address, and restart the agent"
    }
  }
}

extension Host {
  /// The IP address of a name, which Kubernetes needs; the name itself if it has none.
  package var resolved: Host {
    guard case .name(let name) = self,
      let text = (try? SocketAddress.makeAddressResolvingHost(name, port: 0))?.ipAddress
    else { return self }
    return (try? Host(parsing: text)) ?? self
  }
}

extension DataDirectory {
  /// This directory, by the one path that does not depend on how it was typed.
  package var canonical: DataDirectory {
    DataDirectory(URL(filePath: Self.absolute(path)).resolvingSymlinksInPath().path)
  }
}
