// What the operator reads of a plan.

import Basics
import Membership
import UndoFeature

extension UndoPlan {
  private static let commandLimit = 20

  /// What it does, and what it cannot do.
  package var lines: [String] {
    var lines: [String] = []
    let shown = keys.filter { $0.parts.resource != "ipaddresses" }
    let names = Dictionary(grouping: shown, by: \.parts.resource)
    if !shown.isEmpty { lines.append("These come back as they were:") }
    for (resource, keys) in names.sorted(by: { $0.key < $1.key }) {
      lines.append("  \(resource): " + keys.map(\.parts.name).joined(separator: ", "))
    }
    for (volume, node) in volumes.sorted(by: { $0.key < $1.key }) {
      lines.append("The data of \(volume) leaves the trash on \(node), as it was at its deletion.")
    }
    if !replaced.isEmpty {
      lines.append("These were made anew, and stay: \(shortList(replaced.map(\.description))).")
    }
    if !missing.isEmpty { lines.append("These cannot come back:") }
    lines += missing.sorted { $0.key < $1.key }.map { "  \($0.key): \($0.value)" }
    return lines.map { escapedForDisplay($0) }
  }

  /// Returns the lines that name what stays deleted although it may belong with the object, and the
  /// commands that bring it back.
  /// - Parameter option: what commands need to find this node.
  package func linesOfLeftOut(_ together: DeletedTogether?, option: String) -> [String] {
    let others = (together?.keys ?? []).filter(isLeftOut)
    let namespaces = Dictionary(grouping: others.sorted(), by: \.parts.namespace)
    var commands: [String] = []
    for (name, keys) in namespaces.sorted(by: { $0.key < $1.key }) where !name.isEmpty {
      guard let moment = together?.before.revision else { continue }
      let namespace = ObjectKey("namespaces", named: name).arguments
      commands.append(
        "muster undo \(namespace) --at revision:\(moment)\(option)  # "
          + shortList(keys.map(\.description)))
    }
    // A namespace comes back with its content.
    let single = Set((namespaces[""] ?? []) + outside).filter {
      $0.parts.resource != "namespaces" || namespaces[$0.parts.name] == nil
    }
    commands += single.sorted().map { "muster undo \($0.arguments)\(option)" }
    guard !commands.isEmpty else { return [] }
    let more = commands.count - Self.commandLimit
    return ["These went with it or since, and stay deleted. If you need them, type:"]
      + commands.prefix(Self.commandLimit).map { "  " + escapedForDisplay($0) }
      + (more > 0 ? ["  and \(more) more; see: muster history\(option)"] : [])
  }
}
