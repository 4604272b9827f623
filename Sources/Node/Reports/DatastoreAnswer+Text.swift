package import Projections

extension DatastoreAnswer {
  /// Returns the text of `muster datastore status`.
  package func text(_ condition: DatastoreCondition) -> String {
    var text = "datastore: \(stateText)\n"
    for problem in condition.problems { text += "  \(problem.text)\n" }
    if let fix = condition.problems.compactMap(\.fix).first { text += "  next: \(fix)\n" }
    if let revision {
      text += "  revision: \(revision)"
      text += (compactedRevision ?? 0) > 0 ? ", compacted up to \(compactedRevision ?? 0)\n" : "\n"
    }
    if let keys { text += "  keys: \(keys)\n" }
    if let usedBytes, let limitBytes {
      text += "  size: \(Self.size(usedBytes)) of \(Self.size(limitBytes))\n"
    }
    text += "  clients on this machine: unix://\(socket)"
    text += (localConnections ?? 0) > 0 ? " (\(localConnections ?? 0) connected)\n" : "\n"
    text += "  clients over the network: "
    text += urls.isEmpty ? "none (see muster agent --datastore-api)" : urls.joined(separator: ",")
    text += "\n"
    guard !members.isEmpty else { return text }
    let table = TextTable(
      header: ["NODE", "ROLE", "LAG"],
      rows: members.map { member in
        [
          member.name == leader ? "\(member.name) (leader)" : member.name, member.role ?? "-",
          (member.lag.map(String.init) ?? "-") + (member.inContact == false ? ", no contact" : ""),
        ]
      })
    if let leader, members.allSatisfy({ $0.lag == nil }) {
      text += "  the lag is not known, because the leader \(leader) has not reported it\n"
    }
    return text + "\n" + table.render(indent: 2)
  }

  private var stateText: String {
    switch state {
    case .absent: "none yet; " + (failure ?? "it begins with the first client")
    case .empty:
      "it refuses clients until objects are loaded: muster datastore import FILE, or import --empty"
    case .starting: "starting; it waits for the cluster's leader"
    case .running where disk == .lostObjects:
      "this node lost its objects, and fetches them from the others"
        + (leader == nil ? ", but none of them leads" : "")
    case .running: leader == nil ? "running, without a leader" : "running"
    case .loading: "a copy is being loaded, and clients are refused until it is complete"
    case .failed: "failed on this node: \(failure ?? "the reason is not known")"
    }
  }

  private static func size(_ bytes: Int) -> String {
    let units = [(1 << 30, "GiB"), (1 << 20, "MiB"), (1 << 10, "KiB")]
    guard let (unit, name) = units.first(where: { bytes >= $0.0 }) else { return "\(bytes) bytes" }
    let tenths = bytes * 10 / unit
    return tenths % 10 == 0 || tenths >= 1000
      ? "\(tenths / 10) \(name)" : "\(tenths / 10).\(tenths % 10) \(name)"
  }
}
