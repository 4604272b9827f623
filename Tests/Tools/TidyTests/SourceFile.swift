import Foundation

/// A source file whose lines are split into code and comments. Text inside string literals is not
/// code, so it cannot violate a rule.
struct SourceFile {
  struct Line {
    let number: Int
    let text: String
    /// The line without comments and without the text of string literals.
    let code: String
    /// The text after `//`; empty if there is none.
    let comment: String
  }

  /// The path from the root of the package.
  let path: String
  let lines: [Line]
  /// The target of a file in Sources, such as Raft for `Sources/Core/Raft/Entry.swift`.
  let target: String?

  init(path: String, text: String) {
    self.path = path
    target = Architecture.target(of: path)?.name
    var inLongLiteral = false
    var lines: [Line] = []
    for text in text.split(separator: "\n", omittingEmptySubsequences: false) {
      let (code, comment) = Self.split(text, inLongLiteral: &inLongLiteral)
      lines.append(
        Line(number: lines.count + 1, text: String(text), code: code, comment: comment))
    }
    if lines.last?.text.isEmpty == true { lines.removeLast() }
    self.lines = lines
  }

  var isGenerated: Bool { path.hasSuffix(".pb.swift") }
  var isSwift: Bool { path.hasSuffix(".swift") }

  private static func split(
    _ line: Substring, inLongLiteral: inout Bool
  ) -> (code: String, comment: String) {
    if !inLongLiteral, !line.utf8.contains(where: { $0 == 0x22 || $0 == 0x2f }) {
      return (String(line), "")  // It has neither a quote nor a slash.
    }
    var code = ""
    var rest = line[...]
    // The delimiter that ends the current string literal.
    var end: String? = inLongLiteral ? "\"\"\"" : nil
    while let first = rest.first {
      if let mark = end {
        if rest.hasPrefix(mark) {
          rest = rest.dropFirst(mark.count)
          end = nil
          code += "\""
        } else {
          rest = rest.dropFirst(first == "\\" && !mark.hasSuffix("#") ? 2 : 1)
        }
      } else if rest.hasPrefix("//") {
        inLongLiteral = false
        return (code, String(rest.dropFirst(2)))
      } else if let (open, close) = literals.first(where: { rest.hasPrefix($0.open) }) {
        rest = rest.dropFirst(open.count)
        end = close
        code += "\""
      } else {
        code.append(first)
        rest = rest.dropFirst()
      }
    }
    inLongLiteral = end == "\"\"\""
    return (code, "")
  }

  private static let literals = [
    (open: "#\"", close: "\"#"), (open: "\"\"\"", close: "\"\"\""), (open: "\"", close: "\""),
  ]
}

/// The files of this package.
enum PackageFiles {
  static let root = URL(filePath: #filePath)
    .deletingLastPathComponent().deletingLastPathComponent().deletingLastPathComponent()
    .deletingLastPathComponent()

  /// The Swift files in Sources, Tests and Examples, except generated code.
  static let swiftFiles: [SourceFile] = sources.filter { $0.isSwift && !$0.isGenerated }

  /// All files that people read: code, the manifest, scripts and documents.
  static let textFiles: [SourceFile] =
    sources + files(below: ["tools", ".ci"]) + ["Package.swift", "README.md"].compactMap(file)

  private static let sources = files(below: ["Sources", "Tests"])

  static func file(_ path: String) -> SourceFile? {
    text(of: path).map { SourceFile(path: path, text: $0) }
  }

  static func text(of path: String) -> String? {
    try? String(contentsOf: root.appending(path: path), encoding: .utf8)
  }

  private static func files(below directories: [String]) -> [SourceFile] {
    directories.flatMap { directory in
      let base = root.appending(path: directory).resolvingSymlinksInPath()
      let paths = (try? FileManager.default.subpathsOfDirectory(atPath: base.path)) ?? []
      return paths.sorted().filter { !$0.contains(".build/") }.compactMap { path in
        file("\(directory)/\(path)")
      }
    }
  }
}
