import Foundation

/// What the text of an error tells the operator to type.
struct Advice {
  /// The sections of the manual's reference, each of which begins like `muster join`.
  private static let sections: [Substring] = {
    let page = URL(filePath: #filePath + "/../../../../../Sources/Manual/Reference/Commands.md")
    // Without the page, every command counts as a mistake.
    let text = (try? String(contentsOf: page.standardized, encoding: .utf8)) ?? ""
    return text.split(separator: "\n### ")
  }()

  /// The text about each command, with that about its subcommands.
  private static let reference = Dictionary(
    sections.dropFirst().map { ($0.dropFirst(7).prefix { $0 != " " && $0 != "\n" }, String($0)) },
    uniquingKeysWith: +)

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
      .filter { Self.reference[$0[...]] != nil }
    mistakes = given.flatMap { match -> [String] in
      let command = "muster \(match.1)"
      guard let text = Self.reference[match.1] else { return [command] }
      let flags = match.2.split(separator: " ").filter { $0.hasPrefix("--") }
      return flags.filter { $0 != "--data-dir" && !text.contains($0) }.map { "\(command) \($0)" }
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
