// The manual: every command in it exists, and every example works.

import Foundation
import Testing

extension Program {
  @Suite("The manual")
  struct ManualTests {
    static let pages: [String] = {
      let directory = "Sources/Manual"
      let names = FileManager.default.subpaths(atPath: root.path + "/" + directory) ?? []
      return ["README.md"]
        + names.filter { $0.hasSuffix(".md") }.sorted().map { "\(directory)/\($0)" }
    }()
    private static let root = URL(fileURLWithPath: #filePath).deletingLastPathComponent()
      .deletingLastPathComponent()
      .deletingLastPathComponent().deletingLastPathComponent()

    @Test("The commands and options of every page exist")
    func commandsExist() async throws {
      let interface = try await readInterface()
      #expect(Self.pages.count > 10, "the manual was not found")
      let released = try String(
        contentsOf: ReleaseTests.fixtures.appending(path: "names.txt"), encoding: .utf8)
      for page in Self.pages {
        for command in try ManualPage(Self.root.appending(path: page)).mentionedCommands {
          let text = command.joined(separator: " ")
          // The changelog must name what has left since the last release.
          if page.hasSuffix("/Changelog.md"), released.contains(" muster \(text)\n") { continue }
          #expect(interface.unknownWord(in: command) == nil, "\(page): muster \(text)")
        }
      }
    }

    @Test("The examples of --help exist")
    func helpExamplesExist() async throws {
      let interface = try await readInterface()
      #expect(!interface.examples.isEmpty)
      for example in interface.examples {
        let words = ManualPage.words(example.dropFirst("  muster ".count))
        #expect(interface.unknownWord(in: words) == nil, "\(example)")
      }
    }

    @Test("The reference of commands is the program's help")
    func commandReference() async throws {
      try await withSandbox { sandbox in
        let rewrites = ProcessInfo.processInfo.environment["UPDATE_GOLDEN"] == "1"
        let generator = Self.root.path + "/tools/command-reference"
        let result = try await MusterProcess(
          rewrites ? [] : ["--check"], in: sandbox.directory, launcher: [generator]
        ).result()
        #expect(result.code == 0, "\(result)")
      }
    }

    private func readInterface() async throws -> PublicInterface {
      let directory = FileManager.default.temporaryDirectory.appending(path: UUID().uuidString)
      try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
      defer { try? FileManager.default.removeItem(at: directory) }
      let help = try await MusterProcess(["--experimental-dump-help"], in: directory).result()
      var interface = PublicInterface()
      try interface.add(help: help.out)
      return interface
    }

    @Test("The manual lists every option of the agent")
    func agentOptions() async throws {
      let page = Self.root.appending(path: "Sources/Manual/Reference/Configuration.md")
      let text = try String(contentsOf: page, encoding: .utf8)
      let options = try await readInterface().sorted.compactMap {
        $0.wholeMatch(of: /(?:option|flag) muster agent (--.+)/).map { String($0.1) }
      }
      #expect(options.count > 10)
      for option in options where !["--help", "--version"].contains(option) {
        #expect(text.contains("| `\(option)"), "Configuration.md: \(option)")
      }
    }

    /// The lab runs the examples that need real pods.
    private static func pagesWithExamples() throws -> [String] {
      try pages.filter { page in
        try !page.hasSuffix("/FirstApplication.md")
          && !String(contentsOf: root.appending(path: page), encoding: .utf8).contains(
            "<!-- played in the lab -->")
          && !ManualPage(root.appending(path: page)).examples.isEmpty
      }
    }

    @Test("The examples of a page work", arguments: try pagesWithExamples())
    func examplesWork(page: String) async throws {
      let page = try ManualPage(Self.root.appending(path: page))
      try await withSandbox { sandbox in
        try await start(page.machines, in: sandbox)
        var invitation = ""
        for example in page.examples {
          let node = try #require(sandbox.nodes.first { $0.name == example.node }, "\(example)")
          // A joining string in the text stands for the one that was just printed.
          let words = example.words.map {
            $0.wholeMatch(of: ManualPage.joinString) == nil ? $0 : invitation
          }
          let result = try await MusterProcess(
            words + ["--data-dir", node.data].filter { _ in words.first != "kubectl" },
            in: sandbox.directory, environment: ["MUSTER_DATA_DIR": node.data],
            launcher: ["/usr/bin/env", "-C", sandbox.directory.path]
          ).result()
          #expect(result.code == example.exitCode, "\(example): \(result)")
          if let match = result.out.firstMatch(of: ManualPage.joinString) {
            invitation = String(match.0)
          }
        }
      }
    }

    /// Starts what a page's comment describes: "n1, n2 in one cluster; w1 its worker; n3 alone".
    private func start(_ machines: String, in sandbox: Sandbox) async throws {
      for group in machines.split(separator: ";") {
        let names = group.matches(of: /[nw][0-9]/).map { String($0.0) }
        for name in names {
          let node = try await sandbox.startNode(name)
          let first = sandbox.nodes[0]
          guard !group.contains("alone"), node !== first else { continue }
          try await first.admit(node, worker: group.contains("worker"))
        }
        guard group.contains("cluster"), let first = sandbox.nodes.first else { continue }
        try await first.succeed("status", "--wait-available", "--timeout", "60s")
      }
    }
  }
}

/// A page's commands.
struct ManualPage {
  struct Example: CustomStringConvertible {
    var node: String
    var words: [String]
    var exitCode: Int32
    var description: String { "\(node)$ muster \(words.joined(separator: " "))" }
  }
  static var joinString: Regex<Substring> { /[0-9.]+:[0-9]+\/[0-9a-f]{32}\/[0-9a-f]{32}/ }

  /// The nodes that the examples need.
  private(set) var machines = ""
  /// The commands behind a prompt, in order.
  private(set) var examples: [Example] = []
  /// All commands, also those in the text.
  private(set) var mentionedCommands: [[String]] = []

  init(_ file: URL) throws {
    var fence: Substring?
    for line in try String(contentsOf: file, encoding: .utf8).split(separator: "\n") {
      if let match = line.firstMatch(of: /<!-- machines: (.+) -->/) { machines = String(match.1) }
      if line.hasPrefix("```") {
        fence = fence == nil ? line.dropFirst(3) : nil
      } else if fence == "console" {
        guard let match = line.firstMatch(of: /^([nw][0-9])\$ muster (.+)$/) else { continue }
        let words = Self.words(match.2)
        let code = match.2.firstMatch(of: /# exits ([0-9]+)/).flatMap { Int32($0.1) } ?? 0
        examples.append(Example(node: String(match.1), words: words, exitCode: code))
        mentionedCommands.append(words)
      } else if fence == "sh" {
        for match in line.matches(of: /(?:^|sudo |&& |; )muster ([^;&|"]+)/) {
          mentionedCommands.append(Self.words(match.1))
        }
      } else if fence == nil {
        for match in line.matches(of: /`muster ([^`]+)`/) {
          mentionedCommands.append(Self.words(match.1))
        }
      }
    }
  }

  /// Splits a command line at spaces outside quotes, up to a comment.
  static func words(_ line: Substring) -> [String] {
    var words = [""]
    var isQuoted = false
    for character in line {
      switch character {
      case "\"": isQuoted.toggle()
      case " " where !isQuoted: words.append("")
      default: words[words.count - 1].append(character)
      }
    }
    return Array(words.filter { !$0.isEmpty }.prefix { $0 != "#" })
  }
}
