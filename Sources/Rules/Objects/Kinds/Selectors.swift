/// A condition on one label.
package struct LabelCondition: Codable, Hashable, Sendable {
  var key: String
  var `operator`: String
  var values: [String]

  /// An unknown operator matches nothing, as in Kubernetes.
  func matches(_ labels: [String: String]) -> Bool {
    let value = labels[key]
    let isListed = value.map(values.contains) ?? false
    switch `operator` {
    case "In": return isListed
    case "NotIn": return !isListed
    case "Exists": return value != nil
    case "DoesNotExist": return value == nil
    case "Gt", "Lt":
      guard let number = value.flatMap({ Int($0) }), let bound = values.first.flatMap({ Int($0) })
      else { return false }
      return `operator` == "Gt" ? number > bound : number < bound
    default: return false
    }
  }
}

/// Chooses objects by their labels. An empty one chooses all.
package struct LabelSelector: Codable, Hashable, Sendable {
  var matchLabels: [String: String]
  var matchExpressions: [LabelCondition]

  /// The labels and values that it compares; 1 at least.
  package var size: Int {
    max(1, matchExpressions.reduce(matchLabels.count) { $0 + max(1, $1.values.count) })
  }

  /// Returns whether it chooses an object with these labels.
  package func matches(_ labels: [String: String]) -> Bool {
    matchLabels.allSatisfy { labels[$0.key] == $0.value }
      && matchExpressions.allSatisfy { $0.matches(labels) }
  }
}

/// Chooses the Nodes that meet one of its terms.
package struct NodeSelector: Codable, Equatable, Sendable {
  struct Term: Codable, Equatable, Sendable {
    var matchExpressions: [LabelCondition]
    var matchFields: [LabelCondition] = []

    /// An empty term matches no Node.
    func matches(_ node: Node) -> Bool {
      guard !matchExpressions.isEmpty || !matchFields.isEmpty else { return false }
      return matchExpressions.allSatisfy { $0.matches(node.metadata.labels) }
        && matchFields.allSatisfy { $0.matches(["metadata.name": node.metadata.name]) }
    }
  }

  var nodeSelectorTerms: [Term]

  func matches(_ node: Node) -> Bool { nodeSelectorTerms.contains { $0.matches(node) } }
}
