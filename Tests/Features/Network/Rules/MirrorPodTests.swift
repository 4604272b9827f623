import Basics
import Membership
import Testing

@testable import Rules

@Suite struct MirrorPodTests {
  private let annotation = "kubernetes.io/config.mirror"

  @Test(
    "A pod that claims to mirror another one gets neither its rules nor its address",
    arguments: ["a", "b"], ["db", "static"])
  func forged(namespace: String, uid: String) throws {
    var world = PolicyWorld()
    try world.addPod("db", app: "db")
    if uid == "static" { world.pods[0].metadata.annotations[annotation] = uid }
    let selector: JSONValue = ["matchLabels": ["app": "db"]]
    try world.addPolicy(["podSelector": selector, "policyTypes": ["Ingress"]])
    let address = try #require(AddressRange.host(in: "10.244.1.2"))
    let sandbox = try #require(
      LocalPod(sandbox: "s", uid: uid, fullName: "a/db", device: "veth1", addresses: [address]))
    var part = ClusterPolicy(world.inputs).part(of: "n1")
    let rights = try #require(part.rights(of: sandbox))
    // A node of 0.4.0 looks only at the key, and closes a pod that it does not find.
    #expect(part.pods[uid] == rights)

    try world.addPod("other", in: namespace, app: "web", hasAddress: false)
    world.pods[1].metadata.annotations[annotation] = uid
    part = ClusterPolicy(world.inputs).part(of: "n1")
    #expect(part.rights(of: sandbox)?.name == "db" && part.rights(of: sandbox)?.ingress != nil)
    #expect(part.knows(sandbox) && part.corrections(for: [sandbox], starting: ["s"]).isEmpty)
    #expect(part.pods[uid] == (uid == "static" ? nil : rights))

    // A sandbox may outlast its object. A control-plane node of 0.4.0 sends this part, too.
    world.pods.removeFirst()
    part = ClusterPolicy(world.inputs).part(of: "n1")
    #expect(part.rights(of: sandbox) == nil && !part.knows(sandbox))
    #expect(part.corrections(for: [sandbox], starting: ["s"]).isEmpty)
  }
}
