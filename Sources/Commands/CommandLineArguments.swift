// Accepts command lines as people type them: options before the command, a command in two words or
// in capital letters, attached values. The parser gets the standard form.

import ArgumentParser

enum CommandLineArguments {
  /// The short options that take a value, and those that do not. No letter is of both kinds.
  private static let valueLetters = "alnot"
  private static let flagLetters = "Afwy"
  /// The commands whose arguments are another program's.
  private static let clients = ["kubectl", "helm", "ctr"]
  /// The commands in which a word that is no subcommand is an argument of `list`.
  private static let listsWithArguments = ["history", "volume"]
  private static let abbreviations = ["ls": "list", "rm": "remove"]

  /// Returns the command line in the order that the parser expects: the command, then its options.
  /// - Throws: `ValidationError` with advice if there is no command of that name.
  static func normalized(_ typed: [String]) throws -> [String] {
    // The shell asks for completions.
    if typed.first == "---completion" { return typed }
    var arguments = Array(typed.drop { ["muster", "microk8s"].contains($0) })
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
    if path.first.map(clients.contains) != true { try requirePlainDashes(arguments) }
    if path == ["backup"], let word = rest.first, ["list", "ls"].contains(word) {
      throw ValidationError(
        "to list backups: muster volume list. To save to that file: muster backup ./\(word)")
    }
    if let name = path.first {
      if ["reboot", "upgrade", "volume"].contains(name), rest.contains("--delete-emptydir-data") {
        throw ValidationError("an emptyDir does not stop \(name). Leave out --delete-emptydir-data")
      }
      if clients.contains(name) { return path + options + rest }
      let takesNoWord = name == "config" || !commands.isEmpty && !listsWithArguments.contains(name)
      if takesNoWord, let word = rest.first, !word.hasPrefix("-") {
        throw unknown(word, after: path, among: commands)
      }
      return path + withSeparateValues(options + rest)
    }
    guard let word = rest.first, word != "help" else { return arguments }
    // `promote NODE` means `role NODE control-plane`.
    if let role = ["promote": "control-plane", "demote": "worker"][word.lowercased()] {
      let words = options + rest.dropFirst()
      guard words.contains(where: { !$0.hasPrefix("-") || $0 == "--help" || $0 == "-h" }) else {
        throw ValidationError("\(word) needs a node: muster \(word) NODE")
      }
      return ["role"] + words + [role]
    }
    throw unknown(word, after: [], among: commands)
  }

  /// Turns `-nshop` into `-n=shop`. The parser would find `-h` in it, and print the help.
  private static func withSeparateValues(_ words: [String]) -> [String] {
    let end = words.firstIndex(of: "--") ?? words.endIndex
    return words[..<end].map { word in
      guard word.hasPrefix("-"), let letter = word.dropFirst().first, valueLetters.contains(letter)
      else { return word }
      let value = word.dropFirst(2)
      // `-nf 5` is two options, with the value in the next word.
      let isGroup = value.count == 1 && flagLetters.contains(value)
      return value.isEmpty || value.hasPrefix("=") || isGroup ? word : "-\(letter)=\(value)"
    } + words[end...]
  }

  /// Returns the command that the next one or two words name (`add node`), and the number of words.
  private static func command(
    _ words: ArraySlice<String>, among commands: [any ParsableCommand.Type]
  ) -> (any ParsableCommand.Type, Int)? {
    for count in 1...2 where words.count >= count {
      let typed = simplified(words.prefix(count).joined())
      let found = commands.first {
        let name = simplified($0.configuration.commandName ?? "")
        return name == typed || name == typed + "s" || name == abbreviations[typed]
      }
      if let found { return (found, count) }
    }
    return nil
  }

  /// Returns the same text for `add-node`, `Add_Node` and `addnode`.
  private static func simplified(_ name: String) -> String {
    name.lowercased().filter { $0 != "-" && $0 != "_" }
  }

  private static func unknown(
    _ word: String, after path: [String], among commands: [any ParsableCommand.Type]
  ) -> ValidationError {
    let names = commands.filter { $0.configuration.shouldDisplay }
      .compactMap { $0.configuration.commandName }
    return ValidationError(
      Suggestions.unknownCommand(word, after: path, among: names + (path.isEmpty ? ["help"] : [])))
  }

  /// Refuses `—dry-run`, which the parser would take for the name of a node or a file.
  private static func requirePlainDashes(_ arguments: [String]) throws {
    let words = arguments.prefix { $0 != "--" }
    guard words.contains(where: { $0.hasPrefix("–") || $0.hasPrefix("—") }) else { return }
    throw ValidationError(
      "an argument begins with a long dash, as word processors write it. Type - or -- in its place")
  }
}
