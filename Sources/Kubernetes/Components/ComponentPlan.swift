// How each component is run: its flags, the files that it reads and the ports that it opens. A pure
// function of the node, the cluster's settings and the node's own flags, each of which overrides
// what comes before it.

import Basics
import Membership
import NodeKit
import PodNetwork
import Transport

/// How one component is run.
struct ComponentPlan: Sendable {
  let component: Component
  let node: ComponentNode
  let settings: [String: String]
  let machine: MachineFacts
  /// The flags among the settings, and those in this node's `args/`.
  let shared: ComponentFlags
  let overrides: ComponentFlags
  private(set) var flags: ComponentFlags = [:]
  /// The files of muster that it reads.
  private(set) var files: [ComponentFile] = []

  static let defaultRuntime = "/run/containerd/containerd.sock"
  private static let metricsFlag = "containerd"

  /// - Parameter minor: the minor version of the component.
  init(
    _ component: Component, on node: ComponentNode, settings: [String: String] = [:],
    overrides: ComponentFlags, minor: Int = .max, machine: MachineFacts = MachineFacts()
  ) {
    self.component = component
    self.node = node
    self.overrides = overrides
    self.settings = settings
    self.machine = machine
    shared = ComponentFlags(
      of: component, in: settings, path: SettingFiles(node.directory, as: node.role).path)
    let own =
      switch component {
      case .apiserver: apiserver().overridden(by: safeguards(minor))
      case .controllers: controllers()
      case .scheduler: leaderElected()
      case .kubelet: kubelet(minor)
      case .proxy: proxy()
      case .containerd: ["config": use(.runtimeConfiguration)] as ComponentFlags
      case .dns: dns()
      }
    flags = own.overridden(by: chosen)
    if component == .apiserver { keepRestrictions() }
    if component == .kubelet { addMarks() }
    if let addressShortage {
      flags = flags.overridden(by: [AddressShortage.flag: "\(addressShortage.addresses)"])
    }
  }

  /// The flags for whose change it restarts. Two wait for the next restart: the kubelet's flag for
  /// metrics, since its restart makes pods unready, and kube-proxy's default mode, which a running
  /// kube-proxy has already.
  var decisiveFlags: ComponentFlags {
    var decisive = flags
    if component == .kubelet, !chosen.has(Self.metricsFlag) { decisive.remove(Self.metricsFlag) }
    if component == .kubelet, evictionThresholds(beside: chosen) != nil {
      // The size of some file systems changes with their use.
      decisive = decisive.overridden(by: [Self.evictionFlag: diskReserve])
    }
    if component == .proxy, !chosen.has(ProxyMode.flag) { decisive.remove(ProxyMode.flag) }
    return decisive
  }

  /// All flags of the operator.
  private var chosen: ComponentFlags { shared.overridden(by: overrides) }
  /// Whether the rollout of this release's defaults has reached the node. What is new in the
  /// kubelet's configuration waits for that, so that an upgraded package restarts no kubelet.
  var hasDefaults: Bool { settings[SettingTable.rows.diskReserve.name] != nil }
  var isHardened: Bool { SettingTable.rows.hardening.value(in: settings) }

  /// Nil unless this is a kubelet that is told to offer more pods than it has addresses for.
  var addressShortage: AddressShortage? {
    guard component == .kubelet else { return nil }
    return AddressShortage(maxPods: chosen[AddressShortage.flag], settings: settings)
  }

  /// Returns where a flag comes from.
  func origin(of name: String) -> String {
    if name == AddressShortage.flag, addressShortage != nil {
      return "setting \(SettingKey.podRange)"
    }
    let key = SettingKey.behind(name, of: component)
    return overrides.has(name)
      ? "args/\(component.rawValue)" : settings[key] == nil ? "muster" : "setting \(key)"
  }

  /// The node's labels and taints add to those of the flags.
  private mutating func addMarks() {
    let labels = (flags.list("node-labels") + node.marks.labels).map(NodeMarks.forKubelet)
    let taints = flags.list("register-with-taints") + node.marks.taints
    for (name, list) in [("node-labels", labels), ("register-with-taints", taints)]
    where list != flags.list(name) {
      flags = flags.overridden(by: [name: list.joined(separator: ",")])
    }
  }

  /// Without NodeRestriction, any kubelet could take over the cluster. So one more plugin does not
  /// replace it; only `--disable-admission-plugins` ends it.
  private mutating func keepRestrictions() {
    let name = "enable-admission-plugins"
    let plugin = "NodeRestriction"
    var plugins = [plugin] + flags.list(name).filter { $0 != plugin }
    if flags.list("disable-admission-plugins").contains(plugin) { plugins.removeFirst() }
    if Set(plugins) != Set(flags.list(name)) {
      flags = flags.overridden(by: [name: plugins.joined(separator: ",")])
    }
    if flags.has("authorization-config") { flags.remove("authorization-mode") }
  }

  private mutating func safeguards(_ minor: Int) -> ComponentFlags {
    let hasKeys = settings.contains { $0.key.hasPrefix("secrets.") }
    let flags: ComponentFlags = ["encryption-provider-config": hasKeys ? use(.encryption) : nil]
    guard isHardened else { return flags }
    let isOwn = chosen.has("anonymous-auth") || chosen.has("authentication-config")
    // Kubernetes takes either that file or flags for OIDC. Without it, anonymous requests get 401.
    let hasPaths = minor >= 32 && !chosen.all.contains { $0.name.hasPrefix("oidc-") }
    return flags.overridden(by: [
      "authentication-config": !isOwn && hasPaths ? use(.authentication) : nil,
      "anonymous-auth": isOwn || hasPaths ? nil : "false",
      "audit-policy-file": use(.auditPolicy),
      "audit-log-path": node.directory.auditLog,
      "audit-log-maxage": "30", "audit-log-maxbackup": "10", "audit-log-maxsize": "100",
      "audit-log-compress": "true",
    ])
  }

  /// Returns the path of a file, and notes that the component reads it.
  private mutating func use(_ file: ComponentFile) -> String {
    if !files.contains(file) { files.append(file) }
    return file.path(in: node.directory)
  }

  private mutating func kubeconfig() -> String {
    _ = (use(.ca(.kubernetes)), use(.certificate(.client(of: component))))
    return use(.kubeconfig(component))
  }

  var ranges: ClusterRanges {
    ClusterRanges(
      pods: settings[SettingKey.podRange], services: settings[SettingKey.serviceRange],
      isIPv6: node.isIPv6)
  }
  var domain: String { settings[SettingKey.domain] ?? "cluster.local" }

  private mutating func apiserver() -> ComponentFlags {
    [
      "etcd-servers": "unix://" + node.directory.datastoreSocket,
      "advertise-address": "\(node.address)",
      "bind-address": "\(node.listen)",
      "secure-port": "\(node.port)",
      // Kubernetes refuses a loopback address as an endpoint of its own service.
      "endpoint-reconciler-type": node.address.isLoopback ? "none" : nil,
      "service-cluster-ip-range": ranges.services,
      "tls-cert-file": use(.certificate(.apiserver)),
      "tls-private-key-file": use(.certificate(.apiserver)),
      "client-ca-file": use(.ca(.kubernetes)),
      "authorization-mode": "Node,RBAC",
      "enable-admission-plugins": "NodeRestriction",
      "allow-privileged": "true",
      "kubelet-certificate-authority": use(.ca(.kubelet)),
      "kubelet-client-certificate": use(.certificate(.kubeletClient)),
      "kubelet-client-key": use(.certificate(.kubeletClient)),
      "kubelet-preferred-address-types": "InternalIP,ExternalIP,Hostname",
      "service-account-issuer": "https://kubernetes.default.svc",
      "service-account-key-file": use(.serviceAccountPublicKey),
      "service-account-signing-key-file": use(.serviceAccountKey),
      "proxy-client-cert-file": use(.certificate(.frontProxy)),
      "proxy-client-key-file": use(.certificate(.frontProxy)),
      "requestheader-client-ca-file": use(.ca(.frontProxy)),
      "requestheader-allowed-names": CertificateKind.frontProxy.user(node.id),
      "requestheader-extra-headers-prefix": "X-Remote-Extra-",
      "requestheader-group-headers": "X-Remote-Group",
      "requestheader-username-headers": "X-Remote-User",
      "profiling": "false",
      // Proxies learn in time that it has lost its datastore.
      "etcd-healthcheck-timeout": "1s",
      "etcd-readycheck-timeout": "1s",
      // It serves until kube-proxy on every node has taken it out of the Service.
      "shutdown-delay-duration": "3s",
      // Otherwise open watches delay every stop by a minute.
      "shutdown-watch-termination-grace-period": "2s",
    ]
  }

  private mutating func leaderElected() -> ComponentFlags {
    [
      "kubeconfig": kubeconfig(),
      "authentication-kubeconfig": kubeconfig(),
      "authorization-kubeconfig": kubeconfig(),
      "client-ca-file": use(.ca(.kubernetes)),
      "authentication-skip-lookup": "true",
      "bind-address": "\(node.loopback)",
      "secure-port": component == .scheduler ? "10259" : "10257",
      "profiling": "false",
    ]
  }

  private mutating func controllers() -> ComponentFlags {
    leaderElected().overridden(by: [
      "root-ca-file": use(.ca(.kubernetes)),
      "cluster-signing-cert-file": use(.signer),
      "cluster-signing-key-file": node.directory.kubernetes + "/ca.key",
      "service-account-private-key-file": use(.serviceAccountKey),
      "use-service-account-credentials": "true",
      "allocate-node-cidrs": AddOn.network.isOn(in: settings) ? "false" : "true",
      "cluster-cidr": ranges.pods,
      "service-cluster-ip-range": ranges.services,
    ])
  }

  private mutating func kubelet(_ minor: Int) -> ComponentFlags {
    defer { _ = (use(.certificate(.kubelet)), use(.diskReserve)) }
    if machine.resolvesOnLoopback, AddOn.dns.isOn(in: settings) {
      // Pods cannot reach a resolver on the node's loopback address.
      _ = use(.resolver)
    } else if !machine.wildcards.isEmpty {
      _ = use(.filteredResolver)
    }
    // Another configuration lacks the certificates for calls from API servers.
    let certificate = chosen.has("config") ? use(.certificate(.kubelet)) : nil
    let addresses = [node.address, machine.secondAddress].compactMap { $0?.description }
    return [
      "tls-cert-file": certificate, "tls-private-key-file": certificate,
      "client-ca-file": certificate.map { _ in use(.ca(.kubernetes)) },
      "kubeconfig": kubeconfig(),
      "config": use(.kubeletConfiguration),
      "hostname-override": node.name,
      Self.evictionFlag: evictionThresholds(beside: chosen),
      "node-ip": node.address.isLoopback ? nil : addresses.joined(separator: ","),
      // Without it, the metrics of containers lack their names.
      Self.metricsFlag: machine.ownRuntime != nil && minor < UsualSocket.firstMinor
        ? OwnRuntime.socket : nil,
    ]
  }

  private mutating func proxy() -> ComponentFlags {
    [
      "kubeconfig": kubeconfig(),
      "hostname-override": node.name,
      "cluster-cidr": ranges.pods,
      "healthz-bind-address": "\(node.listen.bracketed):10256",
      "metrics-bind-address": "\(node.loopback.bracketed):10249",
      // Kubernetes plans to change its default, and warns about that from 1.37 on.
      ProxyMode.flag: ProxyMode.usual,
    ]
  }

  private mutating func dns() -> ComponentFlags {
    _ = kubeconfig()
    return ["conf": use(.dnsConfiguration), "dns.port": "\(NetworkLayout.dnsPort)"]
  }

  // MARK: What follows from the flags

  /// Where CoreDNS listens.
  var dnsHost: Host { machine.podAddress ?? node.address }

  /// The addresses that the operator gives the Node in place of the node's own.
  var nodeAddresses: [Host] {
    chosen.list("node-ip").compactMap { try? Host(parsing: $0) }
      .filter { !$0.isUnspecified && $0 != node.address }
  }

  /// Where the kubelet listens: at the Node's first address, where API servers call it.
  var kubeletAddress: Host {
    let first = chosen.list("node-ip").first.flatMap { try? Host(parsing: $0) }
    return first.flatMap { nodeAddresses.contains($0) && !node.listen.isUnspecified ? $0 : nil }
      ?? node.listen
  }

  /// Where it listens. The first address answers whether it is ready.
  var listeners: [Address] {
    func at(_ host: String?, _ port: String?) -> Address? {
      guard let host = try? Host(parsing: host ?? ""), let port = UInt16(port ?? "") else {
        return nil
      }
      return Address(host: host, port: port)
    }
    let all: [Address?] =
      switch component {
      case .apiserver, .controllers, .scheduler: [at(flags["bind-address"], flags["secure-port"])]
      case .kubelet:
        [
          at(flags["healthz-bind-address"] ?? "\(node.loopback)", flags["healthz-port"] ?? "10248"),
          at(flags["address"] ?? "\(kubeletAddress)", flags["port"] ?? "10250"),
        ]
      case .proxy:
        [flags["healthz-bind-address"].flatMap { Address($0) ?? at($0, "10256") }]
      case .dns:
        [
          Address(host: node.loopback, port: NodeDNS.readinessPort),
          at("\(dnsHost)", flags["dns.port"]),
        ]
      case .containerd: [nil]
      }
    return all[0] == nil ? [] : all.compactMap(\.self)
  }

  /// The page that says whether it is ready; nil if the operator turned it off.
  var readinessURL: String? {
    guard let first = listeners.first else { return nil }
    let address = first.host.isUnspecified ? "127.0.0.1:\(first.port)" : "\(first)"
    return switch component {
    case .apiserver: "https://\(address)\(ProxyOptions.ownReadinessPage)"
    case .controllers, .scheduler: "https://\(address)/healthz"
    case .kubelet: "http://\(address)/healthz"
    case .proxy: "http://\(address)/livez"
    case .dns: "http://\(address)/ready"
    case .containerd: nil
    }
  }

  /// The page with kube-proxy's metrics; nil for other components, or without a port for it.
  var metricsURL: String? {
    guard let address = flags["metrics-bind-address"].flatMap({ Address($0) }) else { return nil }
    let place = address.host.isUnspecified ? "127.0.0.1:\(address.port)" : "\(address)"
    return "http://\(place)/metrics"
  }

  /// Variables for its process, like `GOGC=40`. The API server's heap is the largest on a server,
  /// and Go lets a heap double before it collects.
  var environment: [String] {
    component == .apiserver && machine.isSmall ? ["GOGC=40"] : []
  }

  /// The socket that the kubelet's configuration names.
  var configuredRuntime: String {
    machine.ownRuntime == nil ? Self.defaultRuntime : OwnRuntime.socket
  }

  /// The socket of the container runtime that it needs; nil if it needs none, or if a configuration
  /// of the operator may name it.
  var runtime: String? {
    guard component == .kubelet else { return nil }
    let isOpen = chosen.has("config") || chosen.has("config-dir")
    return flags["container-runtime-endpoint"].map { String($0.trimmingPrefix("unix://")) }
      ?? (isOpen ? nil : configuredRuntime)
  }

  /// Returns the names that a certificate of this component must have.
  func names(of kind: CertificateKind) -> [String] {
    if kind == .kubelet {
      return CertificateKind.kubeletNames(node.name, [node.address] + nodeAddresses)
    }
    guard kind == .apiserver else { return [] }
    let ranges = flags.list("service-cluster-ip-range").compactMap { AddressRange($0) }
    let given =
      flags.list("advertise-address")
      + [SettingKey.apiNames, SettingKey.apiAddress].flatMap {
        (settings[$0] ?? "").split(separator: ",").map(String.init)
      }
    let hosts =
      [node.address, node.listen] + ranges.map { $0[1] }
      + given.compactMap { try? Host(parsing: $0) }
    let own =
      hosts.filter { !$0.isUnspecified }.map(\.description) + [
        node.name, "kubernetes.default.svc.\(domain)",
      ] + node.serverNames
    return Set(CertificateKind.apiserverNames + own).sorted()
  }
}
