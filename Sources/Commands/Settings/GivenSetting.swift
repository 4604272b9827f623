import Basics
import Kubernetes
import Membership
import NodeKit
import Platform
import VolumesFeature

/// A change from the command line or from a file. Its errors name its line.
struct GivenSetting {
  private static let fileLimit = 64 << 10

  let setting: Setting
  /// Like `settings.txt:3`; nil on the command line.
  private let place: String?

  init(unsetting key: String) {
    setting = Setting(key, nil)
    place = nil
  }

  /// Parses `KEY=VALUE`. A malformed line of a file is not quoted, since it may be a secret.
  init(_ text: String, at place: String? = nil) throws {
    guard let setting = Setting(typed: text) else {
      throw Failure(
        "\(place ?? quoted(text)) is not like KEY=VALUE. To remove a setting: muster unset KEY",
        .usage)
    }
    let laterKeys = (setting.value ?? "").split(whereSeparator: \.isWhitespace).dropFirst()
      .compactMap { Setting(typed: String($0))?.key }
    if let second = laterKeys.first(where: { SettingTable.definition(of: $0) != nil }) {
      let unit = place == nil ? "an argument" : "a line"
      throw Failure(
        "\(place ?? escapedForDisplay(setting.key)) also has \(escapedForDisplay(second))=. Give "
          + "each setting \(unit) of its own", .usage)
    }
    self.setting = setting
    self.place = place
  }

  /// Reads a file with one change a line.
  static func all(in path: String) throws -> [GivenSetting] {
    var bytes: [UInt8] = []
    let source = try ReadableFile(path)
    while let more = try source.next() {
      bytes += more
      guard bytes.count <= fileLimit else { throw Failure("\(path) is larger than 64 KiB", .usage) }
    }
    return try all(in: bytes, from: path)
  }

  /// Parses the content of such a file.
  static func all(in bytes: [UInt8], from path: String) throws -> [GivenSetting] {
    let text: String
    do throws(TextError) {
      text = try TextFile.decodeOptions(bytes)
    } catch {
      throw Failure(path, error, .usage)
    }
    let lines = text.split(separator: "\n", omittingEmptySubsequences: false)
    return try zip(1..., lines).compactMap { number, line in
      let content = TypedValue.trimmed(line)
      if content.isEmpty || content.hasPrefix("#") { return nil }
      // As in `args/`, a blank and # begin a comment.
      let comments = [" #", "\t#"].compactMap { content.firstRange(of: $0)?.lowerBound }
      let end = comments.min() ?? content.endIndex
      return try GivenSetting(String(content[..<end]), at: "\(escapedForDisplay(path)):\(number)")
    }
  }

  /// Returns why no rollout can have a setting; nil if one can.
  static func problem(_ setting: Setting) -> String? {
    SettingTable.definition(of: setting.key) == nil
      ? Suggestions.unknownSetting(setting.key) : SettingKey.problem(setting)
  }

  /// Returns a failure that begins with the file and the line.
  func failure(_ why: String, _ exitCode: ExitStatus = .usage) -> Failure {
    let isQuoted = setting.value?.first.map { "\"'".contains($0) } == true
    let message = why + (isQuoted ? "\nQuotes are part of the value, so leave them out" : "")
    return Failure(place.map { "\($0): \(message)" } ?? message, exitCode)
  }

  /// Returns the change as the log takes it, and the content of the file that it names.
  /// - Parameter stored: the file that the cluster has for this key.
  func checked(after stored: [UInt8]? = nil) throws -> (change: Setting, file: [UInt8]?) {
    let key = setting.key
    if [SettingKey.secretsKey, SettingKey.nextSecretsKey].contains(key) {
      throw failure("muster makes \(key): muster kubernetes rotate-secrets-key", .refused)
    }
    guard SettingKey.namesFile(key), let path = setting.value,
      SettingKey.fileDigest(in: path) == nil
    else {
      if let why = Self.problem(setting) { throw failure(why) }
      return (setting, nil)
    }
    // What is wrong with the key comes before what is wrong with the file.
    if let why = SettingKey.problem(Setting(key, "none")) { throw failure(why) }
    let isURL = SettingKey.isReceiver(key) && path.contains("://")
    do throws(Failure) {
      let content = isURL ? nil : try SettingFiles.content(of: path)
      let bytes = try SettingFileReader.salted(like: stored) { salt throws(Failure) in
        guard let content else { return try SettingFileReader.receiver(path, for: key, salt: salt) }
        return try SettingFileReader.read(content, for: key, salt: salt)
      }
      return (Setting(key, SettingKey.value(ofFile: SettingFiles.digest(of: bytes))), bytes)
    } catch {
      if isURL { throw failure(error.message, error.exitCode) }
      // What stands in place of the path may be the password itself.
      if SettingKey.isReceiver(key), FileStatus(path) == nil {
        throw failure("\(key) takes a URL with https:// or http://, or the path of a file with one")
      }
      if key.hasPrefix(SettingKey.registryLogin), FileStatus(path) == nil {
        throw failure("\(key) takes the path of a file with the line USER:PASSWORD")
      }
      if SettingTable.definition(of: key)?.syntax.isSecret == true, FileStatus(path) == nil {
        throw failure("\(key) takes the path of a file, and there is none at that path")
      }
      throw failure(error.message, error.exitCode)
    }
  }

  /// Adds to the cluster's refusal the lines whose key, flag or address it mentions.
  static func locating(_ error: any Error, among given: [GivenSetting]) -> any Error {
    let words = "\(error)".split { $0.isWhitespace || ",;=\"".contains($0) }
    let mentioned = Set(words.map { String($0.hasSuffix(":") ? $0.dropLast() : $0) })
    let lines = given.filter { !mentioned.isDisjoint(with: $0.terms) }.compactMap { one in
      one.place.map { "\n\($0) sets \(escapedForDisplay(one.setting.key))" }
    }
    return lines.isEmpty ? error : Failure("\(error)" + lines.joined(), error.exitStatus)
  }

  /// The words by which a message may refer to this change.
  private var terms: [String] {
    if let flag = SettingKey.flag(setting.key) { return [setting.key, "--\(flag.name)"] }
    let addresses = setting.value.flatMap(AddressPool.init)?.hosts ?? []
    return [setting.key] + addresses.map(\.description)
  }
}
