import Foundation

/// What the text of an error tells the operator to type.
struct Advice {
  /// The lines of the public interface, such as `command muster join`.
  private static let interface: Set<Substring> = {
    let releases = URL(filePath: #filePath + "/../../../../../Fixtures/releases").standardized
    let texts = ["0.6.0/interface.txt", "additions.txt"].map {
      (try? String(contentsOf: releases.appending(path: $0), encoding: .utf8)) ?? ""
    }
    return Set(texts.flatMap { $0.split(separator: "\n") })
  }()

  /// Whether it asks for the same command again, perhaps with `--force`.
  let asksToRepeat: Bool
  /// The commands that it gives, such as `join`.
  let commands: [String]
  /// The commands and flags that it gives and muster does not have.
  let mistakes: [String]

  init(in text: String) {
    asksToRepeat = text.lowercased().contains(
      /repeat the command|same command again|try again|add --force/)
    // "muster" is also the subject of sentences. A command follows a colon, a quote or a verb.
    let given = text.matches(
      of: /(?:: |`|\b(?:[Rr]un|[Ss]ee|use|with|or) )muster ([a-z-]+)([^.,;:`)\n]*)/)
    commands = text.matches(of: /muster ([a-z-]+)/).map { String($0.1) }
      .filter { Self.interface.contains("command muster \($0)") }
    mistakes = given.flatMap { match -> [String] in
      let command = "muster \(match.1)"
      guard Self.interface.contains("command \(command)") else { return [command] }
      let flags = match.2.split(separator: " ").filter { $0.hasPrefix("--") }
      return flags.filter { flag in
        !Self.interface.contains { $0.contains(" \(command) ") && $0.hasSuffix(" \(flag)") }
      }.map { "\(command) \($0)" }
    }
  }

  /// Returns why the advice does not help; nil if it does.
  /// - Parameter needed: the command that alone goes on from here; nil if a repetition does.
  func fault(needing needed: String?) -> String? {
    guard mistakes.isEmpty else { return "advises \(mistakes), which muster does not have" }
    if let needed { return commands.contains(needed) ? nil : "does not advise muster \(needed)" }
    return asksToRepeat || !commands.isEmpty ? nil : "does not say what to type"
  }
}
