import Basics
import Membership
import NodeKit
import Testing

@testable import Kubernetes

@Suite struct ComponentFlagTests {
  private let node = ComponentNode(
    directory: DataDirectory("/none"), id: NodeID(7), name: "n1", role: .controlPlane,
    address: .ipv4(0x0a00_0001), listen: .ipv4(0x0a00_0001), scope: "")

  private func plan(
    _ component: Component, _ settings: [String: String] = [:], own: ComponentFlags = [:],
    minor: Int = 34
  ) -> ComponentPlan {
    ComponentPlan(component, on: node, settings: settings, overrides: own, minor: minor)
  }

  @Test(
    "A kubelet offers no more pods than it has addresses, whatever its flags say",
    arguments: [
      ("10.244.0.0/24", nil, "13"), ("10.244.0.0/24", "10", "10"), ("10.244.0.0/16", nil, nil),
      ("10.244.0.0/16", "500", "253"), ("10.244.0.0/22,fd00:10:244::/56", nil, "61"),
    ] as [(String, String?, String?)])
  func podLimit(range: String, chosen: String?, offered: String?) {
    let settings = ["network": "on", "pod-range": range]
    #expect(plan(.kubelet, settings, own: ["max-pods": chosen]).flags["max-pods"] == offered)
  }

  @Test(
    "A node's own flag overrides a setting, which overrides muster's, and each names its origin")
  func origins() {
    let settings = [
      "kube-apiserver.v": "1", "kube-apiserver.profiling": "true", "service-range": "10.43.0.0/16",
    ]
    let server = plan(.apiserver, settings, own: ["v": "2"])
    let names = ["v", "profiling", "service-cluster-ip-range", "secure-port"]
    #expect(names.map { server.flags[$0] } == ["2", "true", "10.43.0.0/16", "6443"])
    #expect(
      names.map(server.origin) == [
        "args/kube-apiserver", "setting kube-apiserver.profiling", "setting service-range",
        "muster",
      ])
    #expect(server.names(of: .apiserver).contains("10.43.0.1"))
  }

  @Test("kube-proxy is told its mode, and restarts only for the operator's")
  func proxyMode() {
    let name = "proxy-mode"
    #expect(plan(.proxy).flags[name] == "iptables" && !plan(.proxy).decisiveFlags.has(name))
    for chosen in [
      plan(.proxy, ["kube-proxy.\(name)": "nftables"]), plan(.proxy, own: [name: "nftables"]),
    ] {
      #expect(chosen.flags[name] == "nftables" && chosen.decisiveFlags[name] == "nftables")
    }
  }

  @Test("The kubelet keeps the reserve of each disk, unless the operator has other thresholds")
  func diskReserve() throws {
    let name = "eviction-hard"
    let settings = ["disk-reserve": "10GiB"]
    let machine = MachineFacts(kubeletDiskSize: 20_000_000_000, imageDiskSize: 4_000_000_000_000)
    let own = ComponentPlan(
      .kubelet, on: node, settings: settings, overrides: [:], machine: machine)
    #expect(
      own.flags.list(name).suffix(2) == [
        "nodefs.available<1000000000", "imagefs.available<10737418240",
      ])
    #expect(own.decisiveFlags[name] == plan(.kubelet, settings).decisiveFlags[name])
    #expect(
      !plan(.kubelet).flags.has(name) && !plan(.kubelet, ["disk-reserve": "off"]).flags.has(name))
    #expect(!plan(.kubelet, settings, own: ["config-dir": "/etc/k"]).flags.has(name))
    #expect(plan(.kubelet, settings, own: [name: "x"]).decisiveFlags[name] == "x")
  }

  @Test("NodeRestriction stays until it is disabled by name")
  func admission() {
    let name = "enable-admission-plugins"
    #expect(plan(.apiserver, own: [name: "A,B"]).flags[name] == "NodeRestriction,A,B")
    let without = plan(
      .apiserver, own: [name: "A", "disable-admission-plugins": "NodeRestriction"])
    #expect(without.flags[name] == "A")
  }

  @Test("Anonymous requests are limited in the one way that fits the other flags")
  func anonymous() {
    func way(_ own: ComponentFlags, minor: Int = 34) -> [Bool] {
      let flags = plan(.apiserver, ["hardening": "on"], own: own, minor: minor).flags
      return [flags.has("authentication-config"), flags["anonymous-auth"] == "false"]
    }
    #expect(way([:]) == [true, false] && way([:], minor: 31) == [false, true])
    #expect(way(["oidc-issuer-url": "https://a"]) == [false, true])
    #expect(way(["anonymous-auth": "true"]) == [false, false])
    #expect(!plan(.apiserver).flags.has("audit-log-path"))
  }

  @Test("Hardening leaves a program that reads its token once as well off as in Kubernetes")
  func tokens() {
    let flags = plan(.apiserver, ["hardening": "on"]).flags
    #expect(!flags.has("service-account-extend-token-expiration"))
  }

  @Test("The kubelet's certificate and port follow --node-ip")
  func nodeAddress() {
    let kubelet = plan(.kubelet, own: ["node-ip": "192.168.7.1,fd00::1"])
    #expect(kubelet.names(of: .kubelet) == ["10.0.0.1", "192.168.7.1", "fd00::1", "n1"])
    #expect(kubelet.listeners.last?.description == "192.168.7.1:10250")
    #expect(plan(.kubelet, own: ["config": "/a"]).flags.has("tls-cert-file"))
  }

  @Test(
    "A flag of one node is refused if muster cannot follow it",
    arguments: [
      (.apiserver, "bind-address", "192.168.7.1", true), (.apiserver, "bind-address", "::", false),
      (.apiserver, "advertise-address", "192.168.7.1", true),
      (.apiserver, "advertise-address", "10.0.0.1", false), (.apiserver, "secure-port", "1", true),
      (.apiserver, "encryption-provider-config", "/a", true),
      (.apiserver, "audit-log-path", "$SNAP_DATA/a", true),
      (.kubelet, "hostname-override", "edge", true), (.proxy, "hostname-override", "N1", false),
      (.kubelet, "rotate-certificates", "true", true), (.containerd, "root", "/a", true),
      (.containerd, "c", "/a", true), (.apiserver, "etcd_servers", "https://a", true),
      (.kubelet, "kubeconfig", "/a", true), (.kubelet, "config", "/a", false),
      (.scheduler, "secure-port", "0", false), (.apiserver, "secure-port", "6443", false),
    ] as [(Component, String, String, Bool)])
  func refusals(component: Component, name: String, value: String, isRefused: Bool) {
    let refusal = plan(component, ["secrets.key": "k"], own: [name: value]).refusal()
    #expect((refusal != nil) == isRefused, "\(refusal ?? "")")
  }
}

@Suite struct SecretsKeyTests {
  @Test("A key keeps its name among others, and is found by it in an export")
  func names() throws {
    let one = String(repeating: "A", count: 43) + "="
    let other = String(repeating: "E", count: 43) + "="
    let alone = try SettingFiles.secretsKeys(in: Array("\(one)\n".utf8))[0].name
    #expect(
      alone.dropFirst(7) == SettingFiles.digest(of: Array("\(one)\n".utf8)).description.prefix(16))
    let both = try SettingFiles.secretsKeys(in: Array("\(other)\r\n\(one)".utf8))
    #expect(both.count == 2 && both.map(\.name).contains(alone))
    let export = Array("..k8s:enc:secretbox:v1:\(alone):..k8s:enc:secretbox:v1:muster-12".utf8)
    #expect(SettingFiles.secretsKeyNames(in: export) == [alone])
  }
}
