// The options of a node that is restored from a backup, perhaps on a machine with other addresses.

import Basics
import Membership
import Platform

extension String {
  /// Returns whether a line other than a comment has this address, and not only a longer one.
  package func names(address: String) -> Bool {
    func continues(_ neighbour: Character?) -> Bool {
      neighbour.map { $0.isLetter || $0.isNumber || $0 == "." } ?? false
    }
    return split(whereSeparator: \.isNewline).contains { line in
      line.first { !$0.isWhitespace } != "#"
        && line.ranges(of: address).contains {
          !continues(line[..<$0.lowerBound].last) && !continues(line[$0.upperBound...].first)
        }
    }
  }
}

extension AgentOptions {
  /// Returns the settings of a restored node: these options, then those of `agent.yaml`, then the
  /// name, address and ports of the old node.
  /// - Parameter unpacked: has the backup's `agent.yaml`. It counts unless this machine has one,
  ///   and gets the values that were given instead of its own.
  /// - Parameter ranKubernetes: whether muster ran the API servers, which have their own port.
  package func restoring(
    _ old: NodeFile, unpacked: DataDirectory, ranKubernetes: Bool, report: (String) -> Void
  ) throws -> AgentSettings {
    var options = try merged()
    var text = ""
    if !unpacked.exists(file), let bytes = try unpacked.read(unpacked.configFile) {
      text = String(decoding: bytes, as: UTF8.self)
      let changed = overriding(text)
      let content = changed == text ? bytes : Array(changed.utf8)
      try unpacked.write(content, to: unpacked.configFile)
      do {
        try options.fill(from: content, file: "agent.yaml in the backup")
      } catch {
        throw Failure("\(error). To use other options, write \(file) first", .usage)
      }
      text = changed
    }
    var recorded = old
    recorded.earlierName = nil
    // The old address stays only if this machine has it.
    if (try? options.resolved(recorded: recorded)) == nil {
      recorded.address = ""
      recorded.isAddressChosen = nil
    }
    let settings: AgentSettings
    do {
      settings = try options.locating { try options.resolved(recorded: recorded) }
    } catch let missing as MissingAddress {
      throw Failure("\(missing)", .usage)
    }
    guard settings.address.description != old.address else { return settings }
    var running = settings
    if ranKubernetes { running.use(programs: unpacked.programs) }
    report(
      "note: \(old.name) had the address \(old.address). In old kubeconfigs"
        + (ranKubernetes ? " that name it" : "")
        + ", change the server to https://\(running.apiserverAddress)")
    if text.names(address: old.address) {
      report("warning: \(file) still names \(old.address). Correct it before the agent starts")
    }
    return settings
  }

  /// Returns the text of an `agent.yaml` with these options in place of the values that it has.
  func overriding(_ text: String, _ options: [OptionDefinition] = OptionDefinition.node) -> String {
    var lines = text.split(omittingEmptySubsequences: false, whereSeparator: \.isNewline)
    var isChanged = false
    for option in options {
      guard let given = option.text(in: self),
        let start = lines.firstIndex(where: { $0.hasPrefix(option.name + ":") })
      else { continue }
      let value =
        switch option.property {
        case .number, .boolean: given
        case .text, .directory: quoted(given)
        case .list(let path, _): "[\(self[keyPath: path].map(quoted).joined(separator: ", "))]"
        }
      let below = lines[(start + 1)...].prefix { $0.hasPrefix(" ") || $0.hasPrefix("- ") }
      lines[start..<below.endIndex] = ["\(option.name): \(value)"]
      isChanged = true
    }
    return isChanged ? lines.joined(separator: "\n") : text
  }
}
