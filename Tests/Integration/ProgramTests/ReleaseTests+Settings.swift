// What `record-release` sets up in a release's Kubernetes, and how the program must find it.

import Foundation
import Testing

extension Program.ReleaseTests {
  /// The releases whose log has settings, users, ranges and floating addresses.
  static let releasesWithSettings = releasesWithDatastore.filter { $0 != "0.2.0" }

  private static let lastingFacts = [
    "settings.kubelet.max-pods": "200",
    "settings.hardening": "on",
    "settings.pod-range": "10.42.0.0/16",
    "settings.service-range": "10.43.0.0/16",
    "settings.load-balancer-pool": "203.0.113.200-203.0.113.203",
    "users.deploy.role": "edit",
    "addresses.203.0.113.200": "n1",
  ]
  /// A restore frees the ranges until their nodes ask again, so only its history has these.
  private static let rangeFacts = [
    "nodes.n1.podRange": "10.42.0.0/24",
    "nodes.w1.podRange": "10.42.1.0/24",
  ]
  /// These hold at the event `user.revoked`. The recording ends without them, because an agent
  /// would change the network of the machine that runs the tests, and call that address.
  private static let earlierFacts = [
    "settings.network": "on",
    "settings.api-address": "203.0.113.100",
    "addresses.203.0.113.100": "n1",
  ]
  private static let auditPolicy =
    "apiVersion: audit.k8s.io/v1\nkind: Policy\nrules: [{level: None}]\n"

  /// Checks the settings, users, ranges and floating addresses in a control-plane node's state.
  func checkSettings(_ recording: ReleaseRecording, on node: Node, isRestored: Bool) async throws {
    let facts = try await node.facts()
    for (path, value) in Self.lastingFacts {
      #expect(facts[path] == value, "\(path) on \(node.name)")
    }
    #expect(facts["users.former.role"] == nil, "on \(node.name)")
    try #require(facts["settings.network"] == "off" && facts["settings.api-address"] == nil)

    let revocation = try #require(recording.events.first { $0.type == "user.revoked" })
    let earlier = try await node.facts("--at", "\(revocation.index)")
    for (path, value) in Self.earlierFacts {
      #expect(earlier[path] == value, "\(path) on \(node.name)")
    }
    for (path, value) in Self.rangeFacts {
      #expect((isRestored ? earlier : facts)[path] == value, "\(path) on \(node.name)")
    }
  }

  /// Waits until the leader has given the cluster today's defaults. What was set has stayed.
  func checkDefaults(on node: Node) async throws {
    let usual = [
      "network-policy": "on", "probes": "on", "ingress.guard": "on", "history": "7d,1GiB",
      "kubelet.image-gc-high-threshold": "75",
    ]
    try await eventually("the cluster has today's defaults", within: .seconds(120)) {
      let facts = try await node.facts()
      return usual.allSatisfy { facts["settings.\($0.key)"] == $0.value }
    }
    let facts = try await node.facts()
    #expect(facts["settings.network"] == "off" && facts["settings.dns"] == "off")
    #expect(facts["settings.kubelet.max-pods"] == "200")
    let shown = try await node.succeed("get")
    #expect(!shown.contains("limit-pods") && !shown.contains("save-memory"), "\(shown)")
  }

  /// Restarts a node with stand-ins, and checks that they get the settings, the file and the key.
  func checkComponents(
    _ recording: ReleaseRecording, on node: Node, in sandbox: Sandbox
  ) async throws {
    try await checkDefaults(on: node)
    try #require(try await node.stop() == 0)
    let release = try recording.text("kubernetes.txt").trimmingCharacters(in: .newlines)
    node.flags = ["--kubernetes", try sandbox.standIns(release)]
    try await node.start()
    #expect(try await node.arguments(of: "kubelet").contains("--max-pods=200"))
    let flags = try await node.arguments(of: "kube-apiserver")
    #expect(flags.contains("--service-cluster-ip-range=10.43.0.0/16"))
    #expect(try await node.file("audit-policy-file", of: "kube-apiserver") == Self.auditPolicy)

    // An API server decrypts a value with the key whose provider and name are in its prefix.
    let provider = /secretbox: \{keys: \[\{name: (?<name>[\w-]+), secret: "(?<key>.+)"/
    let recorded = try #require(try recording.text("encryption.yaml").firstMatch(of: provider))
    let configuration = try await node.file("encryption-provider-config", of: "kube-apiserver")
    let current = try #require(configuration.firstMatch(of: provider))
    let path = Data("/registry/secrets/default/recorded".utf8)
    let secret = try #require(try await node.objects().objects.first { $0.key == path })
    #expect(secret.value.starts(with: "k8s:enc:secretbox:v1:\(current.name):".utf8))
    #expect(current.key == recorded.key)
  }
}

/// The fields of `blame -o json` that tests read.
private struct RecordedFacts: Decodable {
  struct Fact: Decodable {
    var path: String
    var value: String
  }
  var facts: [Fact]
}

extension Node {
  fileprivate func facts(_ options: String...) async throws -> [String: String] {
    let result = try await run(["blame", "-o", "json"] + options)
    try #require(result.code == 0, "\(result)")
    let answer = try JSONDecoder().decode(RecordedFacts.self, from: Data(result.out.utf8))
    return Dictionary(uniqueKeysWithValues: answer.facts.map { ($0.path, $0.value) })
  }
}
