// How an agent runs: its resolved options, and the versions that it reports.

package import Basics
import Glibc
package import Membership

/// The resolved options from flags, environment and `agent.yaml`.
package struct AgentSettings: Sendable {
  package var dataDirectory: DataDirectory
  package var name: String
  package var address: Host
  /// Whether an operator chose `address`; nil if an earlier version recorded it without saying so.
  package var isAddressChosen: Bool?
  /// The address to bind to; `address` unless `--listen` gives another.
  package var listen: Host
  package var extraAddresses: [Host]
  package var clusterPort: Int
  package var datastorePort: Int
  package var apiserverPort: Int
  /// The address that `--apiserver-endpoint` gives.
  var givenEndpoint: Address?
  /// Where the datastore serves clients over the network; nil for the Unix socket only.
  package var datastoreAPI: DatastoreAPIAddress?
  /// Where the metrics are served to clients without a node's key; nil for nowhere.
  package var metrics: Address?
  /// When this node takes backups; nil for never.
  package var backup: BackupSchedule?
  /// The time after which a silent watch of the datastore gets the current revision.
  package var watchProgress: Duration = OptionDefault.watchProgress
  /// The failure domain as the operator typed it; nil if none was given.
  package var failureDomain: String?
  /// Addresses from `--peer`, by node name: they are tried before the recorded ones.
  package var peers: [String: Host] = [:]
  /// The time after which a hook times out.
  package var hookTimeout: Duration = OptionDefault.hookTimeout
  /// Whether MicroK8s workers may join even if no real API server is known.
  package var acceptsMicroK8s = false
  /// Whether this node forwards connections to the API servers.
  package var hasProxy = true
  /// The options from flags and environment.
  package var givenOptions: AgentOptions = AgentOptions()
  /// The given options, merged with `agent.yaml` as it was at the start.
  package var options: AgentOptions = AgentOptions()
  /// The directory from which muster runs Kubernetes; nil if it runs none.
  package var kubernetes: String?
  /// Whether that is the one that `muster init` or a join has fetched.
  package var hasManagedPrograms: Bool = false
  /// The release in that directory, once the cluster has accepted it.
  package var kubernetesRelease: KubernetesRelease?
  /// The extra addresses that an operator gave. Those of the machine come and go with its pods.
  package var chosenAddresses: [Host] = []
  /// Whether this control-plane node serves no Kubernetes API.
  package var isArbiter: Bool = false

  /// The real kube-apiserver of this node, if there is one.
  package var apiserverEndpoint: Address? {
    isArbiter ? nil : givenEndpoint ?? kubernetes.map { _ in Self.at(address, 6443) }
  }
  package var clusterAddress: Address { Self.at(address, clusterPort) }
  package var datastoreAddress: Address { Self.at(address, datastorePort) }
  package var apiserverAddress: Address { apiserverEndpoint ?? Self.at(address, apiserverPort) }
  /// The address where this node's proxy serves the Kubernetes API.
  package var proxyAddress: Address {
    Self.at(address.isLoopback ? address : .ipv4(0x7f00_0001), apiserverPort)
  }
  package var extraClusterAddresses: [Address] {
    extraAddresses.filter { $0 != address }.map { Self.at($0, clusterPort) }
  }

  /// Returns the machine's own address to which a NAT translates the node's; nil without a NAT.
  package func arrivalAddress(among own: [MachineAddress]) -> Host? {
    if case .name = address { return nil }
    guard isAddressChosen == true, !own.contains(where: { $0.host == address }) else { return nil }
    let bound = own.filter { listen.isUnspecified ? $0.isDefault : $0.host == listen }
    return bound.map(\.host).first { $0.isIPv6 == address.isIPv6 && !$0.isLoopback }
  }

  /// Whether muster may fetch the programs: no option names other ones.
  package var takesPrograms: Bool {
    hasManagedPrograms || kubernetes == nil && givenEndpoint == nil
  }

  /// Takes a directory that muster has fetched, unless `takesPrograms` is false.
  package mutating func use(programs directory: String?) {
    guard takesPrograms, let directory else { return }
    kubernetes = directory
    hasManagedPrograms = true
  }

  private static func at(_ host: Host, _ port: Int) -> Address {
    guard let number = UInt16(exactly: port), let address = Address(host: host, port: number) else {
      preconditionFailure("port \(port) was checked when the settings were made")
    }
    return address
  }

  /// Returns a recorded address with the host that `--peer` gives for that node; nil if it gives
  /// none.
  package func addressOverride(for address: Address, of name: String) -> Address? {
    peers[name].flatMap { Address(host: $0, port: address.port) }
  }

  /// Returns the version that this node reports in that role.
  package func version(for role: NodeRole) -> String {
    let duty: NodeVersion.Duty? =
      switch role {
      case .worker: kubernetesRelease == nil ? nil : .kubelet
      case .controlPlane: isArbiter ? .arbiter : apiserverEndpoint == nil ? nil : .apiServer
      }
    return NodeVersion(
      Version.program, duty: duty, kubernetes: duty == .arbiter ? nil : kubernetesRelease
    ).text
  }

  /// Returns the version for updates of the record, with the failure domain if the field has room
  /// for both.
  package func reportedVersion(for role: NodeRole) -> NodeVersion {
    var version = NodeVersion(field: version(for: role))
    version.failureDomain = failureDomain
    if version.field.utf8.count > FailureDomain.limit { version.failureDomain = nil }
    return version
  }

  /// The encoded failure domain with which this node joins or forms a cluster.
  package var domainField: String { FailureDomain.encoded(failureDomain ?? "1") }

  /// Returns the addresses that this node reports in that role.
  package func endpoints(for role: NodeRole) -> Endpoints {
    Endpoints(
      cluster: clusterAddress, datastore: role == .controlPlane ? datastoreAddress : nil,
      apiserver: role == .controlPlane ? apiserverAddress : nil, extra: extraClusterAddresses)
  }
}

/// Versions of the program and its formats.
package enum Version {
  package static let program = "0.9.0"
  /// The event schema of a new cluster. Nodes with different numbers do not join each other.
  package static let eventFormat = EventType.formatVersion
  /// The newest event schema that this version reads.
  package static let newestEventFormat = EventType.newestFormat
  /// The version of the protocol between nodes.
  package static let protocolNumber: UInt32 = 1
  /// The commit that the program was built from: `tools/package` links it in. Nil in other builds.
  package static let commit: String? = dlsym(nil, "muster_commit").map {
    String(cString: $0.assumingMemoryBound(to: CChar.self))
  }
}
