// How each component is run: its flags, the files that it reads and the ports that it opens. A pure
// function of the node and the operator's flags.

import Membership
import NodeFiles

/// A file that muster makes for components.
enum ComponentFile: Hashable, Sendable {
  /// The certificates by which those of an issuer are verified.
  case authority(CertificateKind.Issuer)
  /// The one certificate of the Kubernetes CA that signs.
  case signer
  case serviceAccountKey, serviceAccountPublicKey
  case certificate(CertificateKind)
  case kubeconfig(Component)
  case kubeletConfiguration

  func path(in directory: DataDirectory) -> String {
    let name =
      switch self {
      case .authority(let issuer): "\(issuer.rawValue)-ca.crt"
      case .signer: "signer.crt"
      case .serviceAccountKey: "service-account.key"
      case .serviceAccountPublicKey: "service-account.pub"
      case .certificate(let kind): "\(kind.rawValue).pem"
      case .kubeconfig(let component): "\(component.rawValue).conf"
      case .kubeletConfiguration: "kubelet.yaml"
      }
    return "\(Self.folder(in: directory))/\(name)"
  }

  /// The folder of all these files. It belongs to one cluster.
  static func folder(in directory: DataDirectory) -> String { directory.components + "/cluster" }
}

/// How one component is run.
struct ComponentPlan: Sendable {
  let component: Component
  let node: ComponentNode
  /// The operator's flags.
  let overrides: ComponentFlags
  private(set) var flags: ComponentFlags = [:]
  /// The files of muster that it reads.
  private(set) var files: [ComponentFile] = []

  static let defaultRuntime = "/run/containerd/containerd.sock"

  init(_ component: Component, on node: ComponentNode, overrides: ComponentFlags) {
    (self.component, self.node, self.overrides) = (component, node, overrides)
    let own =
      switch component {
      case .apiserver: apiserver()
      case .controllers: controllers()
      case .scheduler: leaderElected()
      case .kubelet: kubelet()
      case .proxy: proxy()
      }
    flags = own.overridden(by: overrides)
  }

  /// Returns the path of a file, and notes that the component reads it.
  private mutating func use(_ file: ComponentFile) -> String {
    if !files.contains(file) { files.append(file) }
    return file.path(in: node.directory)
  }

  private mutating func kubeconfig() -> String {
    _ = (use(.authority(.kubernetes)), use(.certificate(.client(of: component))))
    return use(.kubeconfig(component))
  }

  // The ranges that the manifests of common network plugins and DNS servers expect.
  private var services: String { node.isIPv6 ? "fd00:10:96::/112" : "10.96.0.0/16" }
  private var pods: String { node.isIPv6 ? "fd00:10:244::/56" : "10.244.0.0/16" }
  var dnsAddress: String { node.isIPv6 ? "fd00:10:96::a" : "10.96.0.10" }

  private mutating func apiserver() -> ComponentFlags {
    [
      "etcd-servers": "unix://" + node.directory.datastoreSocket,
      "advertise-address": "\(node.address)",
      "bind-address": "\(node.listen)",
      "secure-port": "\(node.port)",
      // Kubernetes refuses a loopback address as an endpoint of its own service.
      "endpoint-reconciler-type": node.address.isLoopback ? "none" : nil,
      "service-cluster-ip-range": services,
      "tls-cert-file": use(.certificate(.apiserver)),
      "tls-private-key-file": use(.certificate(.apiserver)),
      "client-ca-file": use(.authority(.kubernetes)),
      "authorization-mode": "Node,RBAC",
      "enable-admission-plugins": "NodeRestriction",
      "allow-privileged": "true",
      "kubelet-certificate-authority": use(.authority(.kubelet)),
      "kubelet-client-certificate": use(.certificate(.kubeletClient)),
      "kubelet-client-key": use(.certificate(.kubeletClient)),
      "kubelet-preferred-address-types": "InternalIP,ExternalIP,Hostname",
      "service-account-issuer": "https://kubernetes.default.svc",
      "service-account-key-file": use(.serviceAccountPublicKey),
      "service-account-signing-key-file": use(.serviceAccountKey),
      "proxy-client-cert-file": use(.certificate(.frontProxy)),
      "proxy-client-key-file": use(.certificate(.frontProxy)),
      "requestheader-client-ca-file": use(.authority(.frontProxy)),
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
      "client-ca-file": use(.authority(.kubernetes)),
      "authentication-skip-lookup": "true",
      "bind-address": "\(node.loopback)",
      "secure-port": component == .scheduler ? "10259" : "10257",
      "profiling": "false",
    ]
  }

  private mutating func controllers() -> ComponentFlags {
    leaderElected().overridden(by: [
      "root-ca-file": use(.authority(.kubernetes)),
      "cluster-signing-cert-file": use(.signer),
      "cluster-signing-key-file": node.directory.kubernetes + "/ca.key",
      "service-account-private-key-file": use(.serviceAccountKey),
      "use-service-account-credentials": "true",
      "allocate-node-cidrs": "true",
      "cluster-cidr": pods,
      "service-cluster-ip-range": services,
    ])
  }

  private mutating func kubelet() -> ComponentFlags {
    defer { _ = use(.certificate(.kubelet)) }
    return [
      "kubeconfig": kubeconfig(),
      "config": use(.kubeletConfiguration),
      "hostname-override": node.name,
      "node-ip": node.address.isLoopback ? nil : "\(node.address)",
    ]
  }

  private mutating func proxy() -> ComponentFlags {
    [
      "kubeconfig": kubeconfig(),
      "hostname-override": node.name,
      "cluster-cidr": pods,
      "healthz-bind-address": "\(node.listen.bracketed):10256",
      "metrics-bind-address": "\(node.loopback.bracketed):10249",
    ]
  }

  // MARK: What follows from the flags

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
          at(flags["address"] ?? "\(node.listen)", flags["port"] ?? "10250"),
        ]
      case .proxy:
        [flags["healthz-bind-address"].flatMap { Address($0) ?? at($0, "10256") }]
      }
    return all[0] == nil ? [] : all.compactMap(\.self)
  }

  /// The page that says whether it is ready; nil if the operator turned it off.
  var readinessURL: String? {
    guard let first = listeners.first else { return nil }
    let address = first.host.isUnspecified ? "127.0.0.1:\(first.port)" : "\(first)"
    return switch component {
    case .apiserver: "https://\(address)/readyz"
    case .controllers, .scheduler: "https://\(address)/healthz"
    case .kubelet: "http://\(address)/healthz"
    case .proxy: "http://\(address)/livez"
    }
  }

  /// The socket of the container runtime that it needs; nil if it needs none.
  var runtime: String? {
    guard component == .kubelet else { return nil }
    let endpoint = flags["container-runtime-endpoint"] ?? Self.defaultRuntime
    return String(endpoint.trimmingPrefix("unix://"))
  }

  /// Returns the names that a certificate of this component must have.
  func names(of kind: CertificateKind) -> [String] {
    if kind == .kubelet { return CertificateKind.kubeletNames(node.name, node.address) }
    guard kind == .apiserver else { return [] }
    let ranges = (flags["service-cluster-ip-range"] ?? "").split(separator: ",")
    let hosts = [node.address, node.listen] + ranges.compactMap(Self.firstAddress)
    let own = hosts.filter { !$0.isUnspecified }.map(\.description) + [node.name] + node.serverNames
    return Set(CertificateKind.apiserverNames + own).sorted()
  }

  /// Returns the address of the service `kubernetes` in a range like `10.96.0.0/16`.
  private static func firstAddress(of range: Substring) -> Host? {
    let parts = range.split(separator: "/")
    guard parts.count == 2, let bits = UInt8(parts[1]).map(Int.init) else { return nil }
    return switch try? Host(parsing: String(parts[0])) {
    case .ipv4(let value): .ipv4(value & (.max << (32 - bits)) | 1)
    case .ipv6(let high, let low): .ipv6(high: high, low: low & (.max << (128 - bits)) | 1)
    case .name, nil: nil
    }
  }
}
