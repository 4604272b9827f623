// The rules for source files. Each is a function that returns a file's violations.

/// A line that violates a rule.
struct RuleViolation: CustomStringConvertible {
  let path: String
  let line: Int
  let message: String

  init(_ file: SourceFile, _ line: Int, _ rule: String) {
    path = file.path
    self.line = line
    self.message = rule
  }

  var description: String { "\(path):\(line): \(message)" }
}

enum SourceRules {
  static func imports(_ file: SourceFile) -> [RuleViolation] {
    let modules = file.lines.compactMap { line in
      importedModule(line.code).map { (line: line.number, module: $0) }
    }
    guard file.path.hasPrefix("Sources/") else {
      return modules.filter { Architecture.wrappers[$0.module] != nil }.map {
        RuleViolation(file, $0.line, "only its wrapper imports \($0.module)")
      }
    }
    guard let target = Architecture.target(of: file.path) else {
      return [RuleViolation(file, 1, "no target of Package.swift has this directory")]
    }
    let allowed = Architecture.allowedImports(of: file.path, in: target)
    return modules.filter { !allowed.contains($0.module) }.map {
      RuleViolation(file, $0.line, "this file may not import \($0.module)")
    }
  }

  private static func importedModule(_ code: String) -> String? {
    guard code.contains("import ") else { return nil }
    var words = code.split(separator: " ")[...]
    let modifiers: Set<Substring> = [
      "package", "public", "internal", "fileprivate", "private", "@preconcurrency",
    ]
    while let word = words.first, modifiers.contains(word) || word.hasPrefix("@") {
      words.removeFirst()
    }
    guard words.popFirst() == "import" else { return nil }
    let kinds: Set<Substring> = ["struct", "class", "enum", "protocol", "func", "var", "typealias"]
    if let kind = words.first, kinds.contains(kind) { words.removeFirst() }
    return words.first.map { String($0.prefix { $0 != "." }) }
  }

  static func clocksAndRandomness(_ file: SourceFile) -> [RuleViolation] {
    guard let target = file.target,
      !Architecture.impureDirectories.contains(where: file.path.contains)
    else { return [] }
    let sources = [
      "Date()", "Date.now", "ContinuousClock", "SuspendingClock", "DispatchTime", "NIODeadline.now",
      "clock_gettime", "gettimeofday", "SystemRandomNumberGenerator", "UUID()", "getrandom",
      "arc4random",
    ]
    // These use the system's random numbers unless a generator is passed.
    let draws = [".random(", ".randomElement(", ".shuffled(", ".shuffle("]
    return file.lines.flatMap { line in
      (sources.filter { line.code.contains($0) }
        + draws.filter { line.code.contains($0) && !line.code.contains("using:") })
        .map { RuleViolation(file, line.number, "\($0): pass time and randomness to \(target)") }
    }
  }

  /// Finds words that only some targets or files may have.
  static func confined(_ file: SourceFile) -> [RuleViolation] {
    Architecture.confinements.filter { rule in
      file.target != nil && rule.within.contains(where: file.path.contains)
        && !rule.except.contains(where: file.path.contains)
    }.flatMap { rule in
      file.lines.filter { line in
        let text =
          rule.looksIntoStrings ? String(line.text.dropLast(line.comment.count)) : line.code
        return rule.words.contains {
          text.contains($0) && ($0.first == "\"" || contains(text, word: $0))
        }
      }.map { RuleViolation(file, $0.number, rule.advice) }
    }
  }

  static func escapes(_ file: SourceFile) -> [RuleViolation] {
    let escapes = [
      "@unchecked Sendable", "nonisolated(unsafe)", "try!", "as!", "fatalError(", "Task.detached",
    ]
    return file.lines.flatMap { line in
      escapes.filter { contains(line.code, word: $0) && line.comment.count < 8 }
        .map {
          RuleViolation(file, line.number, "\($0) needs a comment with the reason on its line")
        }
    }
  }

  /// A sleep fails only if its task is cancelled.
  static func droppedErrors(_ file: SourceFile) -> [RuleViolation] {
    guard file.target != nil else { return [] }
    return file.lines.filter { line in
      line.code.contains("try? await") && !line.code.contains("Task.sleep")
        && file.lines[..<line.number].suffix(5).allSatisfy(\.comment.isEmpty)
    }.map {
      RuleViolation(file, $0.number, "say in a comment above it why this error may be dropped")
    }
  }

  static func pointers(_ file: SourceFile) -> [RuleViolation] {
    guard file.target != nil, !Architecture.wrappers.values.contains(where: file.path.contains),
      Architecture.pointerFiles[file.path] == nil
    else {
      return []
    }
    return file.lines.filter {
      ["Unsafe", "unsafe", "OpaquePointer", "Unmanaged", "withExtendedLifetime"]
        .contains(where: $0.code.contains) && !$0.code.contains("nonisolated(unsafe)")
    }.map {
      RuleViolation(file, $0.number, "only Architecture.wrappers and pointerFiles use pointers")
    }
  }

  static func access(_ file: SourceFile) -> [RuleViolation] {
    guard let target = file.target, !Architecture.libraries.contains(target) else { return [] }
    return file.lines.filter { line in
      let words = line.code.split(separator: " ")
      return words.contains("public") || words.starts(with: ["open", "class"])
    }.map {
      RuleViolation(file, $0.number, "targets share declarations by package access, not public")
    }
  }

  static func lineLengths(_ file: SourceFile) -> [RuleViolation] {
    file.lines.filter { $0.text.count > 100 }.map {
      RuleViolation(file, $0.number, "\($0.text.count) columns, 100 is the limit")
    }
  }

  static func names(_ file: SourceFile) -> [RuleViolation] {
    let kinds: Set<Substring> = ["struct", "class", "enum", "actor", "protocol", "typealias"]
    let empty = ["Manager", "Helper", "Helpers", "Util", "Utils", "Utility", "Utilities", "Impl"]
    return file.lines.flatMap { line in
      let words = line.code.split { !$0.isLetter && !$0.isNumber && $0 != "_" }
      return zip(words, words.dropFirst())
        .filter { kinds.contains($0) && !Set(empty).isDisjoint(with: parts(of: $1)) }
        .map { RuleViolation(file, line.number, "\($1): choose a name that says what it does") }
    }
  }

  static func keeperNames(_ file: SourceFile) -> [RuleViolation] {
    let declaration = /(?:struct|class|enum|actor|extension) ([\w.]+)(?:<[^>]*>)?: ([^{]*)/
    return file.lines.compactMap { line in
      guard line.code.contains("Keeper"), let match = line.code.firstMatch(of: declaration),
        contains(String(match.2), word: "Keeper"), !match.1.hasSuffix("Keeper")
      else { return nil }
      return RuleViolation(file, line.number, "\(match.1): end the name of a keeper in Keeper")
    }
  }

  static func leftovers(_ file: SourceFile) -> [RuleViolation] {
    // Concatenated, so that this file does not violate the rule.
    let marks = ["TO" + "DO", "FIX" + "ME", "XX" + "X"]
    return file.lines.flatMap { line in
      marks.filter { contains(line.text, word: $0) }
        .map { RuleViolation(file, line.number, "\($0): finish it, or leave it out") }
    }
  }

  /// Splits a name in camel case: `NodeManager` becomes `Node` and `Manager`.
  private static func parts(of name: Substring) -> [String] {
    name.reduce(into: [String]()) { parts, character in
      if character.isUppercase || parts.isEmpty { parts.append("") }
      parts[parts.count - 1].append(character)
    }
  }

  /// Returns whether `text` contains `word` as a whole word.
  private static func contains(_ text: String, word: String) -> Bool {
    guard text.contains(word) else { return false }
    return text.ranges(of: word).contains { range in
      let before = text[..<range.lowerBound].last
      let after = text[range.upperBound...].first
      return before?.isLetter != true && (word.last?.isLetter == false || after?.isLetter != true)
    }
  }
}
