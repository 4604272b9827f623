import ArgumentParser
import NodeKit
import Projections

struct Nodes: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "nodes",
    abstract: "List the nodes, as kubectl get nodes does.",
    discussion: """
      VERSION is muster's. Where muster runs Kubernetes, a node is Ready only if its Node is. \
      Otherwise a further column, and the key reason in JSON and YAML, say why not.

      Examples:

        muster nodes -o wide
        muster nodes --at -15m
      """)

  enum Format: String, ExpressibleByArgument, CaseIterable {
    case pretty, wide, json, yaml
  }

  @OptionGroup var origin: HistoryOrigin
  @OptionGroup var moment: AtOption
  @Option(name: formatNames(), help: "How to print them.")
  var format = Format.pretty
  @Flag(name: [.long, .customShort("w")], help: "Keep running, and print rows as they change.")
  var watch = false

  func validate() throws {
    if watch, format == .json || format == .yaml {
      throw ValidationError("--watch goes with -o pretty or -o wide")
    }
    if watch, isHistorical { throw ValidationError("--at and --file exclude --watch") }
  }

  private var isHistorical: Bool { moment.at != nil || origin.file != nil }

  func run() async throws {
    if isHistorical {
      let reader = try await origin.open()
      return Terminal.out(
        try reader.nodes(moment.state(reader), format: format.rawValue, on: Terminal.screen))
    }
    let text = try await answer()
    Terminal.out(text)
    guard watch else { return }
    var known = Set(rows(text).map(\.lasting))
    while true {
      try await ContinuousClock().sleep(for: .seconds(1))
      let now = rows(try await answer())
      for row in now where !known.contains(row.lasting) { Terminal.out(row.line + "\n") }
      known = Set(now.map(\.lasting))
    }
  }

  private func answer() async throws -> String {
    // Rows that come later must match the header, so no column is fitted.
    let screen = watch ? Screen.pipe : Terminal.screen
    return try await origin.agent.client.nodesText(format: format.rawValue, on: screen)
  }

  /// Returns each row, with the cells that do not change with time alone: name, status, roles,
  /// version.
  private func rows(_ table: String) -> [(line: String, lasting: String)] {
    table.split(separator: "\n").map { line in
      let cells = line.split(separator: " ")
      let lasting = cells.prefix(3) + cells.dropFirst(4).prefix(4)
      return (String(line), lasting.joined(separator: " "))
    }
  }
}
