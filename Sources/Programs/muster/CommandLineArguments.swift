// Accepts command lines as people type them: options before the command, a command in two words or
// in capital letters, a word processor's long dashes. The parser gets the standard form.

import ArgumentParser
import EventHistory
import Membership
import PlainText
import Platform

enum CommandLineArguments {
  /// Returns the command line in the order that the parser expects: the command, then its options.
  /// - Throws: `ValidationError` with the nearest command if there is none of that name.
  static func normalized(_ typed: [String]) throws -> [String] {
    // The shell asks for completions.
    if typed.first == "---completion" { return typed }
    var arguments = Array(typed.map(plainDashes).drop { ["muster", "microk8s"].contains($0) })
    if arguments.first == "helm3" { arguments[0] = "helm" }
    var commands = Muster.configuration.subcommands
    var path: [String] = []
    var options: [String] = []
    var rest = arguments[...]
    while !commands.isEmpty, let word = rest.first {
      if let (command, count) = command(rest, among: commands) {
        path.append(command.configuration.commandName ?? word)
        rest = rest.dropFirst(count)
        commands = command.configuration.subcommands
      } else if word.hasPrefix("-"), word.count > 1, word != "--" {
        options.append(word)
        rest = rest.dropFirst()
        if let value = rest.first, !word.contains("="), !value.hasPrefix("-"),
          word == "--data-dir" || command(rest, among: commands) == nil
        {
          options.append(value)
          rest = rest.dropFirst()
        }
      } else {
        break
      }
    }
    if path == ["backup"], let word = rest.first, ["list", "ls"].contains(word) {
      throw ValidationError(
        "to list backups: muster volume list. To save to that file: muster backup ./\(word)")
    }
    if !path.isEmpty { return path + options + rest }
    guard let word = rest.first, word != "help" else { return arguments }
    // `promote NODE` means `role NODE control-plane`.
    if let role = ["promote": "control-plane", "demote": "worker"][word.lowercased()] {
      let words = options + rest.dropFirst()
      guard words.contains(where: { !$0.hasPrefix("-") || $0 == "--help" || $0 == "-h" }) else {
        throw ValidationError("\(word) needs a node: muster \(word) NODE")
      }
      return ["role"] + words + [role]
    }
    throw unknown(word)
  }

  /// Returns the command that the next one or two words name (`add node`), and the number of words.
  private static func command(
    _ words: ArraySlice<String>, among commands: [any ParsableCommand.Type]
  ) -> (any ParsableCommand.Type, Int)? {
    for count in 1...2 where words.count >= count {
      let typed = simplified(words.prefix(count).joined())
      let found = commands.first {
        let name = simplified($0.configuration.commandName ?? "")
        return name == typed || name == typed + "s"
      }
      if let found { return (found, count) }
    }
    return nil
  }

  /// Returns the same text for `add-node`, `Add_Node` and `addnode`.
  private static func simplified(_ name: String) -> String {
    name.lowercased().filter { $0 != "-" && $0 != "_" }
  }

  /// Names that people know from other programs.
  private static let synonyms = [
    "log": "events", "logs": "events", "get": "nodes", "list": "nodes",
    "add": "add-node", "invite": "add-node", "remove": "remove-node",
    "delete": "remove-node", "rm": "remove-node",
  ]

  private static func unknown(_ word: String) -> ValidationError {
    let others = [
      "inspect": "muster doctor checks this machine; muster bundle packs a report for others",
      "refresh-certs": "muster renews certificates by itself",
      "drain": "to move the pods off a node: muster maintenance enter NODE --drain",
      "cordon": "muster kubectl cordon NODE",
      "uncordon": "after a drain: muster maintenance exit NODE. Else: muster kubectl uncordon NODE",
      "uninstall": "muster leave takes this node out"
        + (PackageInstaller.current == .apt
          ? "; apt purge muster then deletes all but volumes" : "")
        ,
    ]
    if let advice = others[word.lowercased()] {
      return ValidationError("there is no command \(word): \(advice)")
    }
    let names = Muster.configuration.subcommands.compactMap { $0.configuration.commandName }
    let near = synonyms[word.lowercased()] ?? nearest(word, in: names + ["help"]).first ?? "help"
    return ValidationError("there is no command \(shellQuoted(word)); did you mean \(near)?")
  }

  /// Restores dashes that a word processor changed: `—worker` was `--worker`, `–15m` was `-15m`.
  private static func plainDashes(_ argument: String) -> String {
    guard let first = argument.first, "–—".contains(first),
      let next = argument.dropFirst().first, next.isLetter || next.isNumber
    else { return argument }
    let rest = argument.dropFirst()
    return (next.isNumber || rest.count == 1 ? "-" : "--") + rest
  }
}
