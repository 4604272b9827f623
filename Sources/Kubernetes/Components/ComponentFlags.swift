// The flags of a component, and the operator's file `args/COMPONENT` in MicroK8s's format: one flag
// a line, its value after an equals sign or a space, with empty lines and comments between them.

import Basics
import Membership
import NodeKit
import Platform

/// Flags in their order. A name may occur several times.
struct ComponentFlags: Codable, Equatable, Sendable, ExpressibleByDictionaryLiteral {
  struct Flag: Codable, Equatable, Sendable {
    var name: String
    var value: String?
  }
  private var flags: [Flag] = []
  var all: [Flag] { flags }

  /// The largest file, in bytes.
  static let limit = 64 << 10

  /// Leaves out flags whose value is nil.
  init(dictionaryLiteral elements: (String, String?)...) {
    flags = elements.filter { $0.1 != nil }.map { Flag(name: $0, value: $1) }
  }

  /// Takes the flags of a component from the cluster's settings.
  /// - Parameter path: returns where a file of theirs is.
  init(of component: Component, in settings: [String: String], path: (Digest) -> String) {
    flags = Setting.list(settings).compactMap { setting in
      guard let (owner, name) = SettingKey.flag(setting.key), owner == component else { return nil }
      return Flag(
        name: name, value: SettingKey.fileDigest(in: setting.value).map(path) ?? setting.value)
    }
  }

  func has(_ name: String) -> Bool { flags.contains { $0.name == name } }

  /// Returns the elements of a flag that is a list, and may be repeated.
  func list(_ name: String) -> [String] {
    flags.filter { $0.name == name }.flatMap { ($0.value ?? "").split(separator: ",") }
      .map(String.init)
  }

  mutating func remove(_ name: String) { flags.removeAll { $0.name == name } }

  /// The last value of a flag.
  subscript(name: String) -> String? { flags.last { $0.name == name }?.value }

  /// The words of a command line.
  var arguments: [String] { flags.map { "--\($0.name)" + ($0.value.map { "=\($0)" } ?? "") } }

  /// Returns these flags with others, which replace those of the same name.
  func overridden(by others: ComponentFlags) -> ComponentFlags {
    let names = Set(others.flags.map(\.name))
    var merged = self
    merged.flags = flags.filter { !names.contains($0.name) } + others.flags
    return merged
  }

  /// - Throws: `Failure` with file and line. It does not quote the line, which may hold a secret.
  init(parsing bytes: [UInt8], file: String) throws(Failure) {
    guard bytes.count <= Self.limit else { throw Failure("\(file) is larger than 64 KiB") }
    do throws(TextError) {
      let lines = try TextFile.decodeOptions(bytes).split(
        separator: "\n", omittingEmptySubsequences: false)
      for (number, whole) in zip(1..., lines) {
        let line = whole.drop(while: \.isWhitespace)
        guard !line.isEmpty, !line.hasPrefix("#") else { continue }
        guard let flag = try Self.flag(line, number: number) else {
          throw TextError(line: number, "expected one flag, like --name=value")
        }
        flags.append(flag)
      }
    } catch {
      throw Failure(file, error, .usage)
    }
  }

  private static func flag(_ line: Substring, number: Int) throws(TextError) -> Flag? {
    let name = line.drop { $0 == "-" }.prefix { $0 != "=" && !$0.isWhitespace }
    guard line.hasPrefix("-"), !name.isEmpty else { return nil }
    var rest = line[name.endIndex...].drop(while: \.isWhitespace)
    if rest.isEmpty || rest.hasPrefix("#") { return Flag(name: String(name)) }
    if rest.hasPrefix("=") { rest = rest.dropFirst().drop(while: \.isWhitespace) }
    try TextFile.requireStraightQuotes(rest, line: number)
    if let quote = rest.first, "\"'".contains(quote) {
      rest = rest.dropFirst()
      guard let end = rest.firstIndex(of: quote) else { return nil }
      let after = rest[end...].dropFirst().drop(while: \.isWhitespace)
      guard after.isEmpty || after.hasPrefix("#") else { return nil }
      return Flag(name: String(name), value: String(rest[..<end]))
    }
    let comments = [" #", "\t#"].compactMap { rest.firstRange(of: $0)?.lowerBound }
    rest = rest[..<(comments.min() ?? rest.endIndex)]
    while rest.last?.isWhitespace == true { rest.removeLast() }
    let hasSecondFlag = rest.split(whereSeparator: \.isWhitespace).contains { $0.hasPrefix("--") }
    guard !hasSecondFlag else { return nil }
    return Flag(name: String(name), value: String(rest))
  }
}
