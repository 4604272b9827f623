import Basics
import Membership
import Projections

/// The nodes that run Traefik. Its account reads every Secret, and each of them has its token.
///
/// They are the servers, unless the operator names others. A kubelet cannot give its own Node the
/// label of a server. It can set most other labels, so all other nodes go by their names.
struct IngressPlacement {
  /// An annotation of the pods' template: `chosen`, or `servers` and the names of kept workers.
  private static let mark = "muster/affinity"
  private static let chosenWord = "chosen"
  private static let serversWord = "servers"

  private let chosen: [String]
  /// The workers that have run it since it ran on all nodes. Clients may know their addresses.
  private let kept: [String]

  /// Returns nil while the pods or the Nodes are not known.
  /// - Parameter existing: the fields of the DaemonSet as it is.
  init?(replacing existing: JSONValue, _ pass: inout ControllerPass) {
    let cluster = pass.cluster
    chosen = cluster.setup[\.ingressNodes]
    let words = existing["spec"]["template"]["metadata"]["annotations"][Self.mark].text
      .split(separator: " ").map(String.init)
    let isEverywhere =
      existing != .null && ![Self.chosenWord, Self.serversWord].contains(words.first)
    guard chosen.isEmpty, isEverywhere || words.count > 1 else {
      kept = []
      return
    }
    let query = ObjectQuery<Manifest<Kinds.Pod>>(
      namespace: AddOnObjects.namespace,
      labels: ["app.kubernetes.io/name": IngressController.objectName])
    guard let pods = pass.list(query), let nodes = pass.list(Node.all) else { return nil }
    func isServer(_ name: String) -> Bool { cluster.node(named: name)?.isControlPlane == true }
    let isOnServer = pods.contains { pod in
      isServer(pod.body["spec"]["nodeName"].text)
        && pod.body["status"]["containerStatuses"].elements.contains { $0["ready"] == true }
    }
    // An address of the pool moves to a server by itself.
    let canMove = isOnServer && cluster.setup.balancesLoad && cluster.setup.pool != nil
    let names = isEverywhere ? pods.map(\.body["spec"]["nodeName"].text) : Array(words.dropFirst())
    kept = canMove ? [] : Set(names).filter { nodes[$0] != nil && !isServer($0) }.sorted()
  }

  /// The fields of the pods' template.
  var fields: JSONValue {
    var terms = (chosen + kept).map { name -> JSONValue in
      ["matchFields": [["key": "metadata.name", "operator": "In", "values": [.string(name)]]]]
    }
    if chosen.isEmpty {
      let label = JSONValue.string(KubernetesNames.controlPlaneLabel)
      terms.append(["matchExpressions": [["key": label, "operator": "Exists"]]])
    }
    let affinity: JSONValue = [
      "requiredDuringSchedulingIgnoredDuringExecution": ["nodeSelectorTerms": .array(terms)]
    ]
    let words = [chosen.isEmpty ? Self.serversWord : Self.chosenWord] + kept
    return [
      "metadata": [
        "annotations": JSONValue(fields: [Self.mark: .string(words.joined(separator: " "))])
      ],
      "spec": [
        "affinity": ["nodeAffinity": affinity], "tolerations": AddOnObjects.serverTolerations,
      ],
    ]
  }

  /// Asks the operator to decide about the kept workers; nil if there are none.
  func alert(in cluster: Cluster) -> Alert? {
    guard !kept.isEmpty else { return nil }
    let servers = cluster.controlPlane.filter { $0.runs(.kubelet) }.map(\.name)
    return Alert(
      "ingress-workers",
      text: "the ingress lets \(shortList(kept)) read every Secret, and stays there since your "
        + "DNS names may point there. Point them at servers first, or name those workers, too",
      fix: "muster set ingress.nodes=\(servers.isEmpty ? "NODE" : servers.joined(separator: ","))")
  }
}
