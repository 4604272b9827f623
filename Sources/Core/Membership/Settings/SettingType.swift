// The types of settings. The log has one spelling of each value, which all releases read: commands
// normalise what people type, and the rules accept only the result.

package import Basics

/// How the values of a setting are written.
package struct SettingSyntax: Sendable {
  /// For help and messages, like `on or off`.
  package var summary: String
  /// All values, if there are few.
  package var choices: [String] = []
  /// Whether `off` is one of its values, and the meaning of none.
  var isSwitch: Bool = false
  /// Whether people give the path of a file, and the log has its digest.
  package var isFile: Bool = false
  /// Whether the file has keys, which `muster get` never prints.
  package var isSecret: Bool = false
  /// Returns the log's spelling of a typed value. A value that the log accepts stays as it is.
  package var normalized: @Sendable (String) -> String = { $0 }
  /// Returns why the log cannot have a value; nil if it can.
  package var problem: @Sendable (_ key: String, _ value: String) -> String?
}

/// A syntax, and the `Value` that code gets for it.
package struct SettingType<Value>: Sendable {
  var syntax: SettingSyntax
  /// Takes nil for a setting without a value.
  let read: @Sendable (String?) -> Value
}

extension SettingType {
  /// Creates a type whose values are those that `parse` accepts.
  init<Parsed>(
    _ summary: String, normalized: @escaping @Sendable (String) -> String = { $0 },
    parse: @escaping @Sendable (String) -> Parsed?
  ) where Value == Parsed? {
    syntax = SettingSyntax(summary: summary, normalized: normalized) { key, value in
      parse(value) == nil ? "\(key) is \(summary), not \(quoted(value))" : nil
    }
    read = { $0.flatMap(parse) }
  }
}

extension SettingType<Bool> {
  /// `on` or `off`. No value means off.
  package static var onOff: Self { Self(syntax: onOff(among: ["on", "off"])) { $0 == "on" } }

  /// Like `onOff`, with a third value that is a way of being on.
  static func onOff(or variant: String) -> Self {
    Self(syntax: onOff(among: ["on", variant, "off"])) { $0 != nil && $0 != "off" }
  }

  private static func onOff(among choices: [String]) -> SettingSyntax {
    let summary = joinedList(choices, "or")
    return SettingSyntax(
      summary: summary, choices: choices, isSwitch: true,
      normalized: { text in TypedValue.truth(text).map { $0 ? "on" : "off" } ?? text.lowercased() },
      problem: { choices.contains($1) ? nil : "\($0) is \(summary), not \(quoted($1))" })
  }
}

extension SettingType<EncryptionMode> {
  /// No value means off, as in a cluster that has not got the default yet.
  static var encryptionMode: Self {
    Self(syntax: SettingType<Bool>.onOff(or: EncryptionMode.auto.rawValue).syntax) {
      $0.flatMap(EncryptionMode.init) ?? .off
    }
  }
}

extension SettingType<String?> {
  /// Any printable text, except what nodes would take for the digest of a file.
  package static var text: Self {
    let syntax = SettingSyntax(summary: "text") { key, value in
      SettingKey.fileDigest(in: value) == nil ? nil : "\(key) is text, not the digest of a file"
    }
    return Self(syntax: syntax) { $0 }
  }

  /// Letters and digits of ASCII, and some signs.
  static func word(
    _ summary: String, with signs: String, _ fits: @escaping @Sendable (String) -> Bool
  ) -> Self {
    Self(
      summary,
      parse: { text in
        let isPlain = text.allSatisfy {
          $0.isASCII && ($0.isLetter || $0.isNumber || signs.contains($0))
        }
        return (1...250).contains(text.count) && isPlain && fits(text) ? text : nil
      })
  }

  static var domain: Self {
    let syntax = SettingSyntax(
      summary: "a domain", normalized: { $0.lowercased() },
      problem: { _, value in
        NodeName.rfc1123Error(value).map { "\(quoted(value)) is no domain: \($0)" }
      })
    return Self(syntax: syntax) { $0 }
  }
}

extension SettingType<UInt32?> {
  /// A whole number. As in the next two types, `bounds` is for the help; `Policy` checks them.
  static func number(_ bounds: String) -> Self {
    Self(bounds, parse: { $0.allSatisfy(\.isNumber) ? UInt32($0) : nil })
  }

  static func mebibytes(_ bounds: String) -> Self {
    Self("\(bounds), in whole MiB or GiB", parse: { SizeText.mebibytes($0) })
  }

  /// A duration, also as `muster get` prints it: `10 s` or `2 min`.
  static func milliseconds(_ bounds: String) -> Self {
    Self(
      "a duration of \(bounds)",
      normalized: {
        $0.replacing(" s", with: "s").replacing(" min", with: "m").replacing(" h", with: "h")
      },
      parse: { text in
        TypedValue.duration(text).map {
          UInt32(clamping: min($0, TypedValue.longestDuration).wholeMilliseconds)
        }
      })
  }
}

extension SettingType<Int?> {
  static var packetSize: Self {
    Self(
      "a number from 1000 to 9000",
      parse: { text in
        guard let size = Int(text), "\(size)" == text, (1000...9000).contains(size) else {
          return nil
        }
        return size
      })
  }
}

extension SettingType where Value == Digest? {
  /// A file that goes to the nodes and into backups.
  package static var file: SettingType<Digest?> {
    let syntax = SettingSyntax(summary: "a file", isFile: true) { _, _ in nil }
    return Self(syntax: syntax) { SettingKey.fileDigest(in: $0) }
  }

  /// A file with keys.
  package static var secretFile: SettingType<Digest?> {
    var type = file
    type.syntax.isSecret = true
    return type
  }

  /// A URL that works as a password. People may type it, but the cluster keeps it as a file.
  static var secretURL: SettingType<Digest?> {
    var type = secretFile
    type.syntax.summary = "a URL, or a file with one"
    return type
  }
}

extension SettingType<Host?> {
  static var address: Self { Self("one IP address", parse: { AddressPool.host($0) }) }
}

extension SettingType<AddressPool?> {
  static var pool: Self {
    Self(
      "like 10.0.0.200-220,10.0.1.0/30 (up to \(AddressPool.limit) different IPs)",
      normalized: { AddressPool.normalized($0) }, parse: { AddressPool($0) })
  }
}

extension SettingType<[String]> {
  static var nodeNames: Self {
    let syntax = SettingSyntax(summary: "a list of nodes", normalized: compactList) { key, value in
      let names = value.split(separator: ",", omittingEmptySubsequences: false)
      return names.allSatisfy { NodeName.rfc1123Error(String($0)) == nil }
        ? nil : "\(key) is a list of nodes like n1,n2, not \(quoted(value))"
    }
    return Self(syntax: syntax) { $0.map(TypedValue.items) ?? [] }
  }

  static var hosts: Self {
    let syntax = SettingSyntax(summary: "a list of names and addresses", normalized: compactList) {
      key, value in
      for name in value.split(separator: ",", omittingEmptySubsequences: false) {
        do { _ = try Host(parsing: String(name)) } catch { return "\(key): \(error)" }
      }
      return nil
    }
    return Self(syntax: syntax) { $0.map(TypedValue.items) ?? [] }
  }
}

extension SettingType<[AddressRange]> {
  static var ranges: Self {
    let syntax = SettingSyntax(summary: "one or two CIDRs", normalized: compactList) { _, value in
      AddressRange.list(value) == nil ? SettingKey.noRange(value) : nil
    }
    return Self(syntax: syntax) { $0.flatMap(AddressRange.list) ?? [] }
  }

  /// Any number of ranges.
  static var networks: Self {
    let syntax = SettingSyntax(summary: "a list of CIDRs", normalized: compactList) { key, value in
      let parts = value.split(separator: ",", omittingEmptySubsequences: false)
      return parts.allSatisfy { AddressRange($0) != nil }
        ? nil : "\(key) is a list like 192.168.1.0/24,10.8.0.5/32, not \(quoted(value))"
    }
    return Self(syntax: syntax) { $0?.split(separator: ",").compactMap { AddressRange($0) } ?? [] }
  }
}

extension SettingType<ProgramSet?> {
  static var programs: Self {
    let syntax = SettingSyntax(summary: "a list of binaries") { _, value in
      ProgramSet(value) == nil ? "that is no list of binaries" : nil
    }
    return Self(syntax: syntax) { $0.flatMap(ProgramSet.init) }
  }
}

extension SettingType<Tarball?> {
  static func archive(madeBy command: String) -> Self {
    let syntax = SettingSyntax(summary: "set by \(command)") { key, value in
      Tarball(value) == nil ? "\(escapedForDisplay(key)) is set by: \(command)" : nil
    }
    return Self(syntax: syntax) { $0.flatMap(Tarball.init) }
  }
}

extension SettingSyntax {
  static let image: SettingSyntax = {
    let archive = SettingType.archive(madeBy: "muster images import").syntax
    return SettingSyntax(summary: archive.summary) { key, value in
      let name = String(key.dropFirst(SettingKey.image.count))
      return ImageName(name)?.description == name
        ? archive.problem(key, value) : "\(quoted(name)) is not the full name of an image"
    }
  }()

  /// This syntax, for a key that ends in a registry's host.
  var forRegistry: SettingSyntax {
    var syntax = self
    syntax.problem = { key, _ in
      let kind = key.prefix { $0 != "." }
      return Self.isServer(key.dropFirst(kind.count + 1))
        ? nil : "\(quoted(key)) names no registry; an example is \(kind).registry.example:5000"
    }
    return syntax
  }

  /// The component reads the value, so muster passes it on as it was typed.
  static let flag = SettingSyntax(summary: "what the flag takes") { key, value in
    guard let (component, name) = SettingKey.flag(key),
      let why = SettingKey.sharedProblem(name, value, of: component)
    else { return nil }
    return "\(escapedForDisplay(key)) cannot be set: \(why)"
  }

  static let mirrors = SettingSyntax(summary: "a list of URLs", normalized: compactList) {
    key, value in
    guard isServer(key.dropFirst(SettingKey.registry.count)) else {
      return "\(quoted(key)) names no registry; an example is registry.docker.io"
    }
    return value.split(separator: ",", omittingEmptySubsequences: false).allSatisfy(isMirror)
      ? nil : "\(key) takes addresses like https://mirror.example:5000, without a password"
  }

  private static func isServer(_ text: Substring) -> Bool {
    Address(String(text)) != nil || (try? Host(parsing: String(text))) != nil
  }

  private static func isMirror(_ url: Substring) -> Bool {
    let parts = url.split(separator: "/", omittingEmptySubsequences: false)
    let hasScheme = parts.count > 2 && ["http:", "https:"].contains(parts[0]) && parts[1].isEmpty
    let needsNoQuoting = url.allSatisfy { $0.isASCII && !" \"\\".contains($0) }
    return hasScheme && isServer(parts[2]) && needsNoQuoting
  }
}

/// Returns a list without the blanks around its commas.
private func compactList(_ text: String) -> String {
  TypedValue.items(text).joined(separator: ",")
}
