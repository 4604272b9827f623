// What TAB completes from the running agent. Without an answer in time, it completes nothing.

import ArgumentParser
import NodeKit
import Platform

extension CompletionKind {
  /// The names of the cluster's nodes.
  static var nodes: CompletionKind { asking { await $0.nodes() } }
  /// The ids of the invitations that still admit nodes.
  static var invitations: CompletionKind { asking { await $0.invitations() } }
  /// The questions of `why`.
  static var questions: CompletionKind {
    asking { await ["ha", "leader", "endpoints", "policy"] + $0.nodes() + $0.invitations() }
  }
  /// The words of `what-if`.
  static var changes: CompletionKind {
    asking { line in
      let ofNodes = ["remove", "leave", "promote", "demote", "fail", "reboot", "maintenance"]
      let all = ofNodes + ["join", "lose-zone", "policy"]
      guard let change = line.before.first(where: all.contains) else { return all }
      return ofNodes.contains(change) ? await line.nodes() : []
    }
  }

  /// The words of kubectl or Helm, which the program knows itself.
  static func words(of program: String) -> CompletionKind {
    .custom { typed, index, start in
      let before = typed.prefix(index).drop { $0 != program }.dropFirst()
      // A completion must not print errors.
      return (try? await ClientCompletion.words(of: program, after: Array(before), start)) ?? []
    }
  }

  private static func asking(
    _ words: @escaping @Sendable (TypedLine) async -> [String]
  ) -> CompletionKind {
    .custom { typed, index, _ in await words(TypedLine(before: Array(typed.prefix(index)))) }
  }
}

/// Asks a program through the command `__complete` of Go's library Cobra.
private enum ClientCompletion {
  /// Bits of the number in the answer's last line: no files fit; the words are file extensions.
  private static let noFiles = 4
  private static let extensions = 8

  static func words(of name: String, after before: [String], _ start: String) async throws
    -> [String]
  {
    // bash passes `--namespace=shop` as three words.
    let program = try ClientProgram(before.filter { $0 != "=" }, taking: ["--at"])
    guard let path = program.find(name) else { return [] }
    var options = ProgramOptions(limit: .seconds(3), inheritsEnvironment: true)
    options.variables["KUBECONFIG"] = program.directory.kubeconfig
    var lines = try await LocalMachine.run([path, "__complete"] + program.words + [start], options)
      .split(separator: "\n")
    guard let bits = lines.popLast().flatMap({ Int($0.dropFirst()) }) else { return [] }
    var words = lines.map { String($0.prefix { $0 != "\t" }) }
    if bits & extensions != 0 || words.isEmpty && bits & noFiles == 0 {
      let directory = start.lastIndex(of: "/").map { String(start[...$0]) } ?? ""
      words = try await LocalMachine.names(in: directory.isEmpty ? "." : directory)
        .map { directory + $0 }
    }
    // bash expands these words, and the name of a Role may be `$(reboot)`.
    return words.filter { $0.allSatisfy { $0.isLetter || $0.isNumber || "-_./:=@,".contains($0) } }
  }
}

/// A command line that is being completed.
private struct TypedLine {
  /// The words before the cursor.
  let before: [String]

  private struct Listing: Decodable {
    struct Item: Decodable {
      var id: String
      var name: String?
      var state: String
    }
    var nodes: [Item]?
    var tokens: [Item]?
  }

  func nodes() async -> [String] { await list(API.nodes)?.nodes?.compactMap(\.name) ?? [] }

  func invitations() async -> [String] {
    await list(API.tokens)?.tokens?.filter { $0.state == "active" }.map(\.id) ?? []
  }

  private func list(_ route: Route<Nothing, some Any>) async -> Listing? {
    // Shells pass `--data-dir=DIR` as one word or as three.
    let words = before.flatMap { $0.split(separator: "=", maxSplits: 1) }
    let typed = words.drop { $0 != "--data-dir" }.dropFirst().first.map(String.init)
    let client = LocalClient(DataDirectory(typed ?? LocalAgent.defaultPath))
    // A completion must not print errors. Without an answer, it offers nothing.
    return try? await client.call(
      route.with(.format, "json"), as: Listing.self, timeout: .seconds(3))
  }
}
