// The rules for settings like `kubelet.max-pods`, which are flags of a component on all nodes.

import PlainText

extension SettingKey {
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

  /// Returns the component and the flag that a key names; nil for other keys.
  package static func flag(_ key: String) -> (component: Component, name: String)? {
    let parts = key.split(separator: ".", maxSplits: 1)
    guard parts.count == 2, let component = Component(rawValue: String(parts[0])) else {
      return nil
    }
    return (component, String(parts[1]))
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

  /// Returns whether a flag's value is a file that the component reads.
  static func flagNamesFile(_ name: String) -> Bool {
    switch name {
    case "config", "kubelet-certificate-authority": true
    case "log-file", "lock-file", "runtime-config": false
    default: name.hasSuffix("-file") || name.hasSuffix("-config")
    }
  }

  /// Returns why all nodes cannot have a flag.
  static func sharedProblem(_ name: String, _ value: String, of component: Component)
    -> String?
  {
    guard name.utf8.count <= 100, name.first?.isLetter == true,
      name.allSatisfy({ $0.isASCII && ($0.isLowercase || $0.isNumber || $0 == "-") })
    else { return "write the flag's name in lower case, without the dashes before it" }
    let key = behind(name, of: component)
    if flag(key) == nil { return "that is \(key)" }
    let fitsAllNodes = ["0.0.0.0", "::"].contains(value) && name != "advertise-address"
    if ofOneNode.contains(name), !fitsAllNodes {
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
    let admitsComponents =
      modes.contains("AlwaysAllow") || modes.contains("Node") && modes.contains("RBAC")
    if component == .apiserver, name == "authorization-mode", !admitsComponents {
      return "kubelets and controllers need Node and RBAC in it"
    }
    if component == .kubelet, name == "rotate-certificates", value != "false" {
      return "the kubelet would lose its rights; muster renews its certificates"
    }
    return nil
  }
}
