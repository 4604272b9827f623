/// The names of the settings of Kubernetes, and what their values may be. Besides the names here,
/// `COMPONENT.FLAG` is a flag of that component on all nodes.
package enum SettingKey {
  package static let podRange: String = "pod-range"
  package static let serviceRange: String = "service-range"
  package static let domain: String = "cluster-domain"
  package static let apiNames: String = "api-names"
  package static let hardening: String = "hardening"
  package static let failover: String = "failover"
  /// The floating address of the API.
  package static let apiAddress: String = "api-address"
  package static let loadBalancer: String = "load-balancer"
  /// An `AddressPool`.
  package static let pool: String = "load-balancer-pool"
  /// The releases that the members report. Only an upgrade changes them.
  package static let release: String = "kubernetes"
  /// A `ProgramSet`.
  package static let programs: String = "programs"
  /// A file with further zones for CoreDNS.
  package static let dnsZones: String = "dns.zones"
  /// `registry.HOST` has the mirrors of that registry.
  package static let registry: String = "registry."
  /// The key with which Secrets are written, and those with which they are only read.
  package static let secretsKey: String = "secrets.key"
  package static let nextSecretsKey: String = "secrets.next-key"
  package static let previousSecretsKey: String = "secrets.previous-key"
  package static let ownEncryption: String = "kube-apiserver.encryption-provider-config"

  private static let secrets = [secretsKey, nextSecretsKey, previousSecretsKey]
  private static let general =
    [podRange, serviceRange, domain, apiNames, hardening, programs, dnsZones] + secrets
    + [failover, apiAddress, loadBalancer, pool] + AddOn.allCases.map(\.rawValue)
  /// The settings of `Policy`, which need no rollout.
  package static let policy: [String] = [
    "voters", "standbys", "spread", "suspect-after", "recover-after", "datastore-limit",
  ]

  /// The largest file that a setting may name, in bytes.
  package static let fileLimit: Int = 1 << 20

  package static func flag(_ key: String) -> (component: Component, name: String)? {
    let parts = key.split(separator: ".", maxSplits: 1)
    guard parts.count == 2, let component = Component(rawValue: String(parts[0])) else {
      return nil
    }
    return (component, String(parts[1]))
  }

  /// Returns the components that run with a setting.
  package static func components(of key: String) -> [Component] {
    switch key {
    case podRange: [.controllers, .proxy, .dns, .kubelet]
    case serviceRange: [.apiserver, .controllers, .dns, .kubelet]
    case domain: [.apiserver, .dns, .kubelet]
    case hardening: [.apiserver, .kubelet]
    case AddOn.network.rawValue: [.controllers, .kubelet]
    case AddOn.dns.rawValue: [.dns, .kubelet]
    case dnsZones: [.dns]
    case failover: [.kubelet]
    case AddOn.storage.rawValue, programs, loadBalancer, pool: []
    default: [key.hasPrefix(registry) ? .containerd : flag(key)?.component ?? .apiserver]
    }
  }

  /// Returns the setting that a component's flag would override.
  package static func behind(_ name: String, of component: Component) -> String {
    switch name {
    case "cluster-cidr": podRange
    case "service-cluster-ip-range": serviceRange
    case "cluster-domain": domain
    default: "\(component.rawValue).\(name)"
    }
  }

  // MARK: Files

  /// Returns whether the value is a file that a component reads.
  package static func namesFile(_ key: String) -> Bool {
    guard let name = flag(key)?.name else { return secrets.contains(key) || key == dnsZones }
    let others = ["config", "kubelet-certificate-authority"]
    return !["log-file", "lock-file"].contains(name)
      && (others.contains(name) || name.hasSuffix("-file") || name.hasSuffix("-config"))
      && name != "runtime-config"
  }

  package static func value(ofFile digest: Digest) -> String { "sha256:\(digest)" }

  /// Returns the file that a value stands for; nil if it is none.
  package static func file(_ value: String?) -> Digest? {
    value.flatMap { $0.hasPrefix("sha256:") ? Digest(String($0.dropFirst(7))) : nil }
  }

  // MARK: Rules

  /// Flags whose values differ from node to node by nature.
  package static let ofOneNode: Set<String> = [
    "address", "advertise-address", "bind-address", "healthz-bind-address", "hostname-override",
    "node-ip", "provider-id",
  ]
  /// Flags by which components reach and trust one another, or their objects.
  private static let wiring: Set<String> = [
    "kubeconfig", "authentication-kubeconfig", "authorization-kubeconfig", "bootstrap-kubeconfig",
    "etcd-servers", "etcd-prefix", "secure-port", "port", "tls-cert-file", "tls-private-key-file",
    "client-ca-file", "kubelet-client-certificate", "kubelet-client-key", "root-ca-file",
    "service-account-key-file", "service-account-signing-key-file",
    "service-account-private-key-file", "conf", "root", "state",
  ]

  static func noRange(_ text: String) -> String {
    "\(quoted(text)) is no range like 10.96.0.0/16, or 10.96.0.0/16,fd00:10:96::/112"
  }

  /// Returns why no cluster can have a setting; nil if one can.
  package static func problem(_ setting: Setting) -> String? {
    let key = setting.key
    if key == release { return "the release changes by: muster upgrade VERSION-OR-FOLDER" }
    guard general.contains(key) || flag(key) != nil || key.hasPrefix(registry) else {
      let flags = key.split(separator: ".", maxSplits: 1).dropFirst().flatMap { name in
        Component.allCases.map { "\($0.rawValue).\(name)" }
      }
      let near = nearest(key, in: general + policy + flags)[0]
      return "there is no setting \(quoted(key)); did you mean \(escapedForDisplay(near))?"
    }
    guard let value = setting.value else { return nil }
    guard value.utf8.count <= 4096, isPrintable(value) else {
      return "the value of \(quoted(key)) must be printable text of at most 4096 bytes"
    }
    if let addOn = AddOn(rawValue: key) {
      return addOn.values.contains(value) ? nil : "\(key) is \(joinedList(addOn.values, "or"))"
    }
    if key.hasPrefix(registry) { return problem(ofMirrors: value, for: key) }
    switch key {
    case programs: return ProgramSet(value) == nil ? "that is no list of programs" : nil
    case podRange, serviceRange: return AddressRange.list(value) == nil ? noRange(value) : nil
    case hardening, failover, loadBalancer:
      return ["on", "off"].contains(value) ? nil : "\(key) is on or off"
    case apiAddress:
      return AddressPool.host(value) == nil ? "\(key) is one IP address, like 10.0.0.100" : nil
    case pool:
      return AddressPool(value) != nil
        ? nil
        : "\(key) has up to \(AddressPool.limit) different addresses, like "
          + "10.0.0.200-10.0.0.220,10.0.0.240/30"
    case domain:
      return NodeName.rfc1123Error(value).map { "\(quoted(value)) is no domain: \($0)" }
    case apiNames:
      for name in value.split(separator: ",", omittingEmptySubsequences: false) {
        do { _ = try Host(parsing: String(name)) } catch { return "api-names: \(error)" }
      }
      return nil
    default:
      if let (component, name) = flag(key), let why = sharedProblem(name, value, of: component) {
        return "\(escapedForDisplay(key)) cannot be set: \(why)"
      }
      return namesFile(key) && file(value) == nil && value != "none" ? "\(key) names a file" : nil
    }
  }

  private static func problem(ofMirrors list: String, for key: String) -> String? {
    func isServer(_ text: Substring) -> Bool {
      Address(String(text)) != nil || (try? Host(parsing: String(text))) != nil
    }
    guard isServer(key.dropFirst(registry.count)) else {
      return "\(quoted(key)) names no registry; an example is registry.docker.io"
    }
    let isValid = list.split(separator: ",", omittingEmptySubsequences: false).allSatisfy { url in
      let parts = url.split(separator: "/", omittingEmptySubsequences: false)
      return parts.count > 2 && ["http:", "https:"].contains(parts[0]) && parts[1].isEmpty
        && isServer(parts[2]) && url.allSatisfy { $0.isASCII && !" \"\\".contains($0) }
    }
    return isValid
      ? nil : "\(key) takes addresses like https://mirror.example:5000, without a password"
  }

  /// Returns why all nodes cannot have a flag.
  private static func sharedProblem(_ name: String, _ value: String, of component: Component)
    -> String?
  {
    guard name.utf8.count <= 100, name.first?.isLetter == true,
      name.allSatisfy({ $0.isASCII && ($0.isLowercase || $0.isNumber || $0 == "-") })
    else { return "write the flag's name in lower case, without the dashes before it" }
    if case let key = behind(name, of: component), flag(key) == nil { return "that is \(key)" }
    if ofOneNode.contains(name), !["0.0.0.0", "::"].contains(value) || name == "advertise-address" {
      return "it differs from node to node; write it into args/\(component.rawValue) there"
    }
    if ["help", "version"].contains(name) { return "the program would only print that, and end" }
    if wiring.contains(name) || name == "config" && component != .scheduler {
      return "muster connects the components with it"
    }
    let authority = value.split(separator: "/").dropFirst().first
    if value.contains("://"), authority?.contains("@") == true {
      return "the log must not have the password in its address"
    }
    return problem(ofFlag: name, value, of: component)
  }

  /// Returns why a flag would break any node that has it; nil if it would not.
  package static func problem(ofFlag name: String, _ value: String, of component: Component)
    -> String?
  {
    if let start = value.firstRange(of: "${") ?? value.firstRange(of: "$SNAP") {
      let variable = value[start.lowerBound...].prefix { $0 != "/" && $0 != "," }.prefix(40)
      return "muster expands no variables; write out what \(quoted(variable)) stands for"
    }
    let modes = value.split(separator: ",")
    if component == .apiserver, name == "authorization-mode", !modes.contains("AlwaysAllow"),
      !modes.contains("Node") || !modes.contains("RBAC")
    {
      return "kubelets and controllers need Node and RBAC in it"
    }
    if component == .kubelet, name == "rotate-certificates", value != "false" {
      return "the kubelet would lose its rights; muster renews its certificates"
    }
    return nil
  }
}
