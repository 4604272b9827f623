import Basics
import Foundation
import Membership
import NodeKit
import Platform
import PodNetwork
import Testing
import VolumesFeature

@testable import Kubernetes

@Suite struct AddOnTests {
  @Test("A deleted folder goes to the trash, and no name leads elsewhere")
  func trash() async throws {
    let base = FileManager.default.temporaryDirectory.path + "/" + UUID().uuidString
    defer { try? FileManager.default.removeItem(atPath: base) }
    let directories = VolumeDirectories(DataDirectory(base + "/data"))
    let now = Timestamp.now
    await #expect(throws: Failure.self) {
      try await directories.perform(.init(.make, "pvc-1/../.."), at: now)
    }
    #expect(try await directories.perform(.init(.find, "pvc-1"), at: now) == "")
    #expect(
      try await directories.perform(.init(.make, "pvc-1"), at: now).hasSuffix("/data-volumes/pvc-1")
    )
    for _ in 0..<2 { #expect(try await directories.perform(.init(.trash, "pvc-1"), at: now) == "") }
    #expect(try await directories.trashEntries().map(\.volume) == ["pvc-1"])
  }

  @Test("A volume that is looked for comes back from the trash, as it was last deleted")
  func backFromTrash() async throws {
    let base = FileManager.default.temporaryDirectory.path + "/" + UUID().uuidString
    defer { try? FileManager.default.removeItem(atPath: base) }
    let directories = VolumeDirectories(DataDirectory(base + "/data"))
    for (seconds, file) in [(999, "older"), (1000, "newer")] as [(Int64, String)] {
      let time = Timestamp(milliseconds: seconds * 1000)
      let path = try await directories.perform(.init(.make, "pvc-1"), at: time)
      try Data().write(to: URL(fileURLWithPath: "\(path)/\(file)"))
      _ = try await directories.perform(.init(.trash, "pvc-1"), at: time)
    }
    #expect(try await directories.perform(.init(.find, "pvc-11"), at: .now) == "")
    let directory = try await directories.perform(.init(.find, "pvc-1"), at: .now)
    #expect(try PathReader.names(in: directory) == ["newer"])
    #expect(try await directories.trashEntries().count == 1)
  }

  @Test("Other users cannot enter the volumes, whatever mode their disk came with")
  func closed() async throws {
    let base = FileManager.default.temporaryDirectory.path + "/" + UUID().uuidString
    defer { try? FileManager.default.removeItem(atPath: base) }
    try FileManager.default.createDirectory(
      atPath: base + "/data-volumes", withIntermediateDirectories: true,
      attributes: [.posixPermissions: 0o755])
    _ = try await VolumeDirectories(DataDirectory(base + "/data")).perform(
      .init(.make, "pvc-1"), at: .now)
    #expect(FileStatus(base + "/data-volumes").map { $0.mode & 0o777 } == 0o700)
  }

  @Test("A container has its pod's grace period, and a sandbox has none")
  func grace() {
    func grace(_ annotations: [String: String], _ status: String = "running") -> Duration? {
      ContainerShutdown.State(pid: 70, status: status, annotations: annotations).grace
    }
    let key = ContainerShutdown.graceAnnotation
    let periods = [[key: "7"], [key: "-1"], [:]].map { grace($0) }
    #expect(periods == [.seconds(7), .seconds(30), .seconds(30)])
    #expect(grace(["io.kubernetes.cri.container-type": "sandbox"]) == nil)
    #expect(grace([:], "stopped") == nil)
  }

  @Test("Only the rules and mounts of pods are removed")
  func removal() {
    let saved = """
      *filter
      :FORWARD DROP [0:0]
      :DOCKER - [0:0]
      :KUBE-FORWARD - [0:0]
      :CNI-HOSTPORT-DNAT - [0:0]
      -A CNI-HOSTPORT-DNAT -m comment --comment "dnat name: podman" -j CNI-DN-1
      -A FORWARD -m comment --comment "a b" -j KUBE-FORWARD
      -A FORWARD -j DOCKER
      -A KUBE-FORWARD -j KUBE-FORWARD
      COMMIT
      """
    #expect(
      PodRemoval.removal(ofRulesIn: saved) == """
        *filter
        -D FORWARD -m comment --comment "a b" -j KUBE-FORWARD
        -F KUBE-FORWARD
        -X KUBE-FORWARD
        COMMIT

        """)
    let table = "a /var/lib/kubelet x\na /run/muster/a\\040b x\na /run/containerd/c x\n"
    #expect(PodRemoval.mounts(below: ["/run/muster/"], in: table) == ["/run/muster/a b"])
  }

  @Test("What containerd 1 and 2 say of themselves is read")
  func runtimeFacts() throws {
    let old = RuntimeFacts(
      configuration: "[plugins.cri.cni]\n  bin_dir = \"/usr/lib/cni\"\n"
        + "[plugins.'cri'.containerd.runtimes.runc.options]\n  SystemdCgroup = true\n",
      version: "containerd github.com/containerd/containerd 1.6.20~ds1 1.6.20~ds1-1")
    let new = RuntimeFacts(
      configuration: "bin_dir = ''\nbin_dirs = ['/a', '/b']\n# SystemdCgroup = true\n",
      version: "containerd github.com/containerd/containerd/v2 v2.2.1 dea7da5")
    #expect(old.usesSystemd && old.plugins.programs == "/usr/lib/cni")
    #expect(!new.usesSystemd && new.plugins.programs == "/a")
    let release = try #require(KubernetesRelease("1.36.0"))
    #expect(old.misfit(with: release) != nil && new.misfit(with: release) == nil)
  }

  @Test("CoreDNS never forwards to itself, and the operator's zones listen where it does")
  func corefile() {
    let node = ComponentNode(
      directory: DataDirectory("/none"), id: NodeID(7), name: "n1", role: .worker,
      address: .ipv4(0x0a00_0001), listen: .ipv4(0x0a00_0001), scope: "")
    let text = "nameserver 10.96.0.10\r\n#nameserver 1.1.1.1\nnameserver\t127.0.0.1\n"
    let plan = ComponentPlan(
      .dns, on: node, overrides: [:], machine: MachineFacts(resolvers: NodeDNS.servers(in: text)))
    let file = NodeDNS.configuration(
      plan, kubeconfig: "k", zones: "lan { # ours\r\n  hosts {\r\n  }\r\n}")
    #expect(
      file.contains("forward . 127.0.0.1\n") && file.contains("allow net 10.244.0.0/16 10.0.0.1"))
    #expect(file.hasSuffix("lan { # ours\n  import node\n  hosts {\n  }\n}\n"))
    let ported = NodeDNS.configuration(plan, kubeconfig: "k", zones: "lan:53 b:5353 c:53{\n}")
    #expect(ported.contains("lan b:5353 c{\n  import node"))
  }

  @Test("A private name gets a block, unless the cluster or a zone of the operator may serve it")
  func privateNames() {
    let machine = MachineFacts(
      privateNames: ["git.example", "local", "n1.lan"], upstream: [.ipv4(0x0a00_0035)])
    let plan = ComponentPlan(.dns, on: .temporary(), overrides: [:], machine: machine)
    let file = NodeDNS.configuration(plan, kubeconfig: "k", zones: "lan.:53 {\n}")
    #expect(file.contains("\ngit.example {\n  import node\n  forward . 10.0.0.53\n"))
  }
}
