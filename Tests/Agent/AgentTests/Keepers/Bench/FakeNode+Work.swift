import Basics
import Datastore
import Fakes
import FeatureKit
import Foundation
import NodeKit
import Platform
import SoftwareFeature
import Testing

@testable import Kubernetes
@testable import Membership

// Gives the keepers of each feature something to do, and something that they must leave alone.

extension FakeNode {
  func addWork(for feature: String) throws {
    switch feature {
    case "PodNetworkFeature": try addNetwork()
    case "Software": try addImages()
    case "Storage": try addVolumes()
    case "ObjectHistory":
      setup.withLock { $0.settings["history"] = .init("7d,1GiB", at: 1) }
      try machine.write("", to: "/data/history/another-cluster/1-1.base")
      try changeObject()
    case "Notify":
      set("notify.to", url: "http://receiver.test/messages")
      set("notify.ping", url: "http://receiver.test/pings")
      owner.withLock { $0.hooksStart = 1 }
      setIncident(hasEnded: true)
    default: Issue.record("the fake node has no work for the feature \(feature)")
    }
  }

  func changeObject() throws {
    var changed = store.value
    var put = PutRequest(key: Array("/registry/configmaps/a/b".utf8))
    put.value = Array("\(changed.revision)".utf8)[...]
    _ = try changed.apply(.operation(.put(put)))
    store.replace(by: changed)
  }

  private func addNetwork() throws {
    components.set(FakeComponents.network)
    setup.withLock {
      $0.nodeRanges[1] = .init(
        NodeRange(node: NodeID(2), number: 1, address: "192.0.2.2/32"), at: 1)
    }
    for plugin in ProgramSet.networkPlugins { try machine.write(plugin, to: "/data/bin/\(plugin)") }
    try machine.write("", to: "/opt/cni/bin/foreign")
    try machine.write("", to: "/proc/self/ns/net")
    for name in ["ip_forward", "conf/default/forwarding"] {
      try machine.write("0\n", to: "/proc/sys/net/ipv4/\(name)")
    }
    // A pod that has lost its route.
    let id = String(repeating: "a", count: 64)
    let pod = """
      {"containerId": "\(id)", "ifName": "eth0", "cniArgs": [["K8S_POD_UID", "u"]],
       "result": {"cniVersion": "0.4.0", "interfaces": [{"name": "veth1"}],
                  "ips": [{"address": "10.244.0.5/24", "gateway": "10.244.0.1"}]}}
      """
    try machine.write(id, to: "/run/muster/addresses/muster/10.244.0.5")
    try machine.write(pod, to: "/var/lib/cni/results/muster-\(id)-eth0")
    machine.facts.withLock { $0["device veth1"] = "" }
  }

  private func addImages() throws {
    func tarball(_ text: String, for processor: String = ProgramStore.architecture) -> String {
      let digest = SettingFiles.digest(of: Array(text.utf8))
      answers.withLock { $0[API.tarball.of("\(digest)").path] = Array(text.utf8) }
      return "\(Tarball(digest: digest, size: Int64(text.count), architectures: [processor]))"
    }
    components.set([
      SettingKey.image + "x.example/web:1": tarball("x.example/web:1"),
      SettingKey.image + "x.example/other:1": tarball("other", for: "riscv64"),
      SettingKey.cniPlugins: tarball("macvlan"),
    ])
    try machine.write("x.example/own:1", to: "/data/images/own.tar")
    try machine.write("", to: "/opt/cni/bin/foreign")
    machine.facts.withLock { $0["image x.example/pulled:1"] = "" }

    let store = ProgramStore(directory)
    for patch in 1...2 {
      let set = try #require(ProgramSet("1.34.\(patch) amd64 runc=\(Digest(words: [1, 2, 3, 4]))"))
      let list = store.path(of: set) + "/list"
      try machine.write("\(set)", to: list)
      try FileManager.default.setAttributes(
        [.modificationDate: Date(timeIntervalSince1970: Double(patch))], ofItemAtPath: list)
      try directory.usePrograms(store.path(of: set))
    }
  }

  private func addVolumes() throws {
    let now = FakeClock.keepersStart.milliseconds / 1000
    // The date in the name of pvc-3 is that of a machine without a clock.
    for volumePath in [
      "pvc-1", "trash/pvc-2.5", "trash/pvc-3.9", "trash/pvc-4.\(now)", "work/left",
      "transfers/pvc-1.5/data",
    ] {
      try machine.write("precious", to: "/data-volumes/\(volumePath)/row")
    }
    try machine.write(
      #"{"\#(directory.volumes)/trash/pvc-2.5": 604800}"#, to: "/data/trash-ages.json")
    try machine.write("", to: directory.restoredVolumes)
    try machine.write(
      "nas:/a /var/lib/kubelet/pods/1/volumes/kubernetes.io~nfs/a nfs4 rw 0 0\n",
      to: "/proc/self/mounts")
    // On a full disk, two keepers would delete it, and one would cover for the other.
    if !system.isCrowded.value {
      try machine.write("", to: "/data-volumes/copies/pvc-9/pvc-9/row")
    }
  }
}
