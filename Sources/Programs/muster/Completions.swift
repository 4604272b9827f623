// What TAB completes from the running agent. Without an answer in time, it completes nothing.

import AgentAPI
import ArgumentParser
import NodeFiles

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

  private static func asking(
    _ words: @escaping @Sendable (TypedLine) async -> [String]
  ) -> CompletionKind {
    .custom { typed, index, _ in await words(TypedLine(before: Array(typed.prefix(index)))) }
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

  private func list(_ route: API.Get<String>) async -> Listing? {
    // Shells pass `--data-dir=DIR` as one word or as three.
    let words = before.flatMap { $0.split(separator: "=", maxSplits: 1) }
    let typed = words.drop { $0 != "--data-dir" }.dropFirst().first.map(String.init)
    let client = LocalClient(DataDirectory(typed ?? LocalAgent.defaultPath))
    // A completion must not print errors. Without an answer, it offers nothing.
    return try? await client.call(
      route.with(.format, "json"), as: Listing.self, timeout: .seconds(3))
  }
}
