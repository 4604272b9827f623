// `muster status -o yaml`. Scripts for MicroK8s search it for lines such as `enabled: True`, which
// libyaml would spell and indent otherwise. libyaml writes all other keys.

import Basics
import Membership
import Platform
import Projections

extension StatusAnswer {
  /// Returns the answer as YAML, with every key of its JSON.
  func yaml() throws -> String {
    let encoder = YAMLEncoder()
    var text = (["schemaVersion: \(schemaVersion)"] + microK8sLines).map { $0 + "\n" }.joined()
    if let datastore {
      let summary = JSONValue.object([
        ("datastoreAvailable", .bool(datastore.available)),
        ("datastoreProblems", .array(datastore.problems.map { .string($0.text) })),
      ])
      text += try encoder.encode(summary)
    }
    return try text + encoder.encode(self, omitting: ["schemaVersion", "addons"])
  }

  private var microK8sLines: [String] {
    let replicas = nodes.flatMap { node -> [String] in
      guard let address = node.datastoreAddress, let role = node.datastoreRole else { return [] }
      let scalar = address.hasPrefix("[") ? "'\(address)'" : address
      return ["    - address: \(scalar)", "      role: \(role)"]
    }
    var lines = [
      "muster:", "  running: \(running.value.map(pythonBool) ?? "null")",
      "high-availability:", "  enabled: \(pythonBool(highAvailability))",
      replicas.isEmpty ? "  nodes: []" : "  nodes:",
    ]
    lines += replicas
    guard let addons else { return lines }
    lines.append("addons:")
    for name in AddOn.allCases.map(\.rawValue) {
      lines += [
        "  - name: \(name)", "    status: \(addons.contains(name) ? "enabled" : "disabled")",
      ]
    }
    return lines
  }
}

private func pythonBool(_ value: Bool) -> String { value ? "True" : "False" }
