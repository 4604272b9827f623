// The options that `muster init` and `muster join` give a new node. They go into agent.yaml,
// because systemd starts the agent without flags.

import Basics
package import Membership
import Platform

/// A name, an address and ranges from the command line, beside what the node has already.
package struct InitialOptions {
  /// What is known of the ranges and the domain of the node's cluster.
  package enum Network: Equatable {
    /// Kubernetes has not begun, so they can be chosen.
    case open
    /// The cluster's settings, by key.
    case fixed([String: String])
    /// They cannot be chosen any more, and this node has no record of them.
    case unknown

    /// Reads them from the state of a cluster.
    package init(of cluster: Cluster) {
      if cluster.setup.since != nil {
        self = .fixed(cluster.setup.settings.mapValues(\.value))
      } else {
        self = cluster.datastore == nil ? .open : .unknown
      }
    }
  }

  private static let networkKeys = [
    SettingKey.podRange, SettingKey.serviceRange, SettingKey.domain,
  ]

  /// The options of the agent that `muster init` takes.
  package static let definitions = OptionDefinition.all.filter {
    (["name", "address", "listen", "label", "taint"] + networkKeys).contains($0.name)
  }

  private var given: AgentOptions
  private let node: NodeFile?

  /// - Parameter node: nil if no node was started in the directory yet.
  package init(_ flags: AgentOptions, in directory: DataDirectory, node: NodeFile?) {
    given = flags
    given.dataDirectory = directory.path
    self.node = node
  }

  /// The options in `agent.yaml`.
  private var stored: AgentOptions {
    get throws {
      var options = AgentOptions()
      options.dataDirectory = given.dataDirectory
      return try options.merged()
    }
  }

  /// Refuses other labels or taints for a Node that has registered already.
  package func requireSameMarks() throws {
    let old = try stored.marks
    let changes = [
      ("label", given.marks.labels, old.labels), ("taint", given.marks.taints, old.taints),
    ]
    guard let (verb, new, _) = changes.first(where: { !$0.1.isEmpty && $0.1 != $0.2 }) else {
      return
    }
    throw Failure(
      "this Node has registered already, and nothing was changed. On a server, run:\n"
        + "  muster kubectl \(verb) --overwrite node \(node?.name ?? "NAME") "
        + new.joined(separator: " "), .refused)
  }

  /// Whether a range or the domain was given.
  package var concernsNetwork: Bool { !given.firstSettings.isEmpty }

  /// Checks the options against the node and this machine. Writes nothing.
  /// - Returns: the new content of `agent.yaml`; nil if the file stays as it is.
  /// - Throws: `Failure` with exit code 2 for an unusable value, and 6 if the node has another.
  package func checkedFile(network: Network = .open) throws -> [UInt8]? {
    let changes = try changes(network: network)
    guard !changes.isEmpty else { return nil }
    let options = try given.merged()
    let address: Host
    do {
      address = try options.locating { try options.resolved(recorded: node) }.address
    } catch let missing as MissingAddress {
      throw Failure("\(missing)", .usage)
    }
    if concernsNetwork {
      try options.checkRanges(at: address, beside: ThisMachine.networks(of: [address]))
    }
    let old = try DataDirectory(given.dataDirectory).read(given.file) ?? []
    let new = Array(try text(String(decoding: old, as: UTF8.self), with: changes).utf8)
    return new == old ? nil : new
  }

  /// Returns the given options for which the node has no value yet.
  /// - Throws: `Failure` if a value is malformed, or differs from the one that the node has.
  func changes(network: Network) throws -> [OptionDefinition] {
    try given.requireValidFirstSettings()
    try given.marks.validate()
    if given.name != nil { _ = try given.nodeName(nil) }
    if let address = given.address { _ = try AgentOptions.host(address, "--address") }
    if let listen = given.listen { _ = try AgentOptions.host(listen, "--listen") }
    return try Self.definitions.filter { option in
      guard let value = given.firstSettings[option.name] ?? option.text(in: given) else {
        return false
      }
      if case .list = option.property { return try option.text(in: stored) != value }
      // No other node knows where this one binds, so that may change.
      if option.name == "listen" { return try stored.listen != value }
      guard let present = try presentValue(of: option, network) else { return true }
      guard Self.normalized(value) == Self.normalized(present) else {
        throw refusal(option.name, value, present: present)
      }
      return false
    }
  }

  private func presentValue(of option: OptionDefinition, _ network: Network) throws -> String? {
    if let recorded = option.recorded { return node.map(recorded) }
    switch network {
    case .open: return nil
    case .fixed(let settings): return settings[option.name] ?? option.defaultText
    case .unknown:
      throw Failure(
        "--\(option.name) is for a new cluster, and this node's cluster has begun already. "
          + "Nothing was changed; repeat the command without --\(option.name)", .refused)
    }
  }

  /// Returns the same text for all spellings of a range, an address or a name.
  private static func normalized(_ value: String) -> String {
    if let ranges = AddressRange.list(value) { return "\(ranges)" }
    return ((try? Host(parsing: value))?.description ?? value).lowercased()
  }

  private func refusal(_ key: String, _ value: String, present: String) -> Failure {
    let listen = key == "address" ? given.listen.map { " and `listen: \($0)`" } : nil
    let edit = "set `\(key): \(value)`\(listen ?? "") in \(given.file)"
    let option = DataDirectory(given.dataDirectory).option
    let restart = option.isEmpty ? "run `systemctl restart muster`" : "restart the agent"
    let advice =
      switch key {
      case "address": "To move the node, \(edit), and \(restart)"
      case "name": "A node takes another name when it joins a cluster, with muster join --name"
      case SettingKey.domain: "To change it: muster set \(key)=\(value)\(option)"
      default:
        "Only a new cluster can have another. To give up all objects on a node that is alone, "
          + "\(edit), \(restart), and then: muster reset\(option)"
      }
    return Failure(
      "this node has the \(key) \(present) already, and nothing was changed. To keep it, leave "
        + "out --\(key).\n\(advice)", .refused)
  }

  /// Returns the text of `agent.yaml` with the given values of `changes`. Other lines stay.
  /// - Throws: `Failure` if the agent would not read these values from the result.
  func text(_ old: String, with changes: [OptionDefinition]) throws -> String {
    var text = given.overriding(old, changes)
    if text.last?.isNewline == false { text += "\n" }
    let lines = text.split(whereSeparator: \.isNewline)
    for option in changes where !lines.contains(where: { $0.hasPrefix(option.name + ":") }) {
      text += "\(option.name): \(quoted(option.text(in: given) ?? ""))\n"
    }
    let advice = "cannot add the options to \(given.file); write them there yourself"
    var result = AgentOptions()
    do {
      try result.fill(from: Array(text.utf8), file: "agent.yaml")
    } catch {
      throw Failure("\(advice) (\(error))", .usage)
    }
    guard changes.allSatisfy({ $0.text(in: result) == $0.text(in: given) }) else {
      throw Failure(advice, .usage)
    }
    return text
  }
}

extension AgentOptions {
  /// Refuses ranges with which a cluster cannot begin at that address, on those networks.
  func checkRanges(at address: Host, beside networks: [AddressRange]) throws(Failure) {
    let ranges = ClusterRanges(
      pods: firstSettings[SettingKey.podRange], services: firstSettings[SettingKey.serviceRange],
      isIPv6: address.isIPv6, beside: networks)
    if let why = ranges.problem(beside: [address]) ?? ranges.overlap(with: networks) {
      throw Failure("\(why). Give another --pod-range or --service-range", .usage)
    }
    if PodRanges(ranges.pods)?.count == 0 {
      throw Failure("--pod-range \(ranges.pods) is too small for the pods of one node", .usage)
    }
  }
}
