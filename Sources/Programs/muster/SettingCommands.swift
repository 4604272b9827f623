import AgentAPI
import ArgumentParser
import Components
import DatastoreCopy
import Membership
import NodeFiles
import NodeOptions
import Platform
import Projections
import Reports
import YAML

struct SetCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "set", abstract: "Change settings of the whole cluster.",
    discussion: """
      COMPONENT.FLAG is a flag of kube-apiserver, kube-controller-manager, kube-scheduler, kubelet \
      or kube-proxy. If it names a file, that file goes to all nodes and into backups. muster get \
      lists the other settings.

      The components restart node by node. If one does not come up, the change is taken back.

      Examples:

        muster set kubelet.max-pods=200 kube-apiserver.event-ttl=2h
        muster set voters=5
      """)

  @OptionGroup var agent: LocalAgent
  @Argument(help: ArgumentHelp("Settings with their new values.", valueName: "key=value"))
  var settings: [String] = []
  @Option(file: "A file with more of them, one a line; - for standard input.")
  var file: String?
  @OptionGroup var options: RolloutOptions
  @Flag(
    name: [.long, .customShort("y")], help: "Skip the countdown before a loss of availability.")
  var yes = false

  func run() async throws {
    var changes = try settings.map { try Self.setting($0, in: "") }
    if let file { changes += try read(file) }
    guard !changes.isEmpty else {
      throw ValidationError("name a setting, like kubelet.max-pods=200")
    }
    guard let own = changes.first(where: { SettingKey.policy.contains($0.key) }) else {
      return try await options.change(changes, agent)
    }
    guard changes.count == 1 else {
      throw ValidationError("\(own.key) needs no rollout; set it with a command of its own")
    }
    let flags =
      (yes ? ["--yes"] : []) + (options.dryRun ? ["--dry-run"] : [])
      + (options.reason.isEmpty ? [] : ["--reason=" + options.reason])
    try await PolicyCommand.SetPolicy.parse(
      ["--data-dir", agent.directory.path] + flags
        + ["--", own.key, own.value ?? ""]
    ).run()
  }

  /// - Parameter place: where the text comes from, which then is not quoted.
  private static func setting(_ text: String, in place: String) throws -> Setting {
    guard let sign = text.firstIndex(of: "=") else {
      throw Failure(
        (place.isEmpty ? quoted(text) : place) + " is not like KEY=VALUE. To remove a setting: "
          + "muster unset KEY", .usage)
    }
    func trimmed(_ part: Substring) -> String {
      String(part.drop(while: \.isWhitespace).reversed().drop(while: \.isWhitespace).reversed())
    }
    return Setting(trimmed(text[..<sign]), trimmed(text[sign...].dropFirst()))
  }

  private func read(_ path: String) throws -> [Setting] {
    var bytes: [UInt8] = []
    let source = try ReadableFile(path)
    while let more = try source.next() {
      bytes += more
      guard bytes.count <= 64 << 10 else { throw Failure("\(path) is larger than 64 KiB", .usage) }
    }
    let text: String
    do throws(TextError) {
      text = TextFile.normalizeTypography(try TextFile.decode(bytes))
    } catch {
      throw Failure(path, error, .usage)
    }
    return try text.split(separator: "\n", omittingEmptySubsequences: false).enumerated()
      .filter { ![nil, "#"].contains($1.first { !$0.isWhitespace }) }
      .map { try Self.setting(String($1), in: "\(escapedForDisplay(path)):\($0 + 1)") }
  }
}

struct UnsetCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "unset", abstract: "Give settings of Kubernetes their defaults again.",
    discussion: """
      Examples:

        muster unset kubelet.max-pods
      """)

  @OptionGroup var agent: LocalAgent
  @Argument(help: ArgumentHelp("Their names.", valueName: "key"))
  var keys: [String]
  @OptionGroup var options: RolloutOptions

  func run() async throws {
    if let key = keys.first(where: SettingKey.policy.contains) {
      throw ValidationError("\(key) always has a value; change it: muster set \(key)=VALUE")
    }
    try await options.change(keys.map { Setting($0, nil) }, agent)
  }
}

extension RolloutOptions {
  /// Sends the files that settings name, and rolls the settings out.
  fileprivate func change(_ typed: [Setting], _ agent: LocalAgent) async throws {
    if let twice = Dictionary(grouping: typed, by: \.key).first(where: { $1.count > 1 }) {
      throw ValidationError("\(quoted(twice.key)) is named twice")
    }
    var (changes, files): ([Setting], [[UInt8]]) = ([], [])
    for var change in typed {
      if [SettingKey.secretsKey, SettingKey.nextSecretsKey].contains(change.key) {
        throw Failure("muster makes \(change.key): muster kubernetes rotate-secrets-key", .refused)
      }
      if SettingKey.namesFile(change.key), let path = change.value, SettingKey.file(path) == nil {
        // What is wrong with the key comes before what is wrong with the file.
        if let why = SettingKey.problem(Setting(change.key, "none")) { throw Failure(why, .usage) }
        let bytes = try SettingFiles.content(of: path)
        if change.key == SettingKey.previousSecretsKey {
          _ = try SettingFiles.secretsKeys(in: bytes)
        }
        files.append(bytes)
        change.value = SettingKey.value(ofFile: SettingFiles.digest(of: bytes))
      }
      if let why = SettingKey.problem(change) { throw Failure(why, .usage) }
      changes.append(change)
    }
    for bytes in files where !dryRun {
      _ = try await agent.client.call(API.storeSettingFile(bytes))
    }
    try await begin(RolloutPlan(changing: changes), agent)
  }
}

struct GetCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "get", abstract: "Show the settings of the whole cluster.",
    discussion: """
      With a key it prints only the value, and exits with 1 if there is none. For objects of \
      Kubernetes: muster kubectl get.

      Examples:

        muster get
        muster get voters
      """)

  @OptionGroup var origin: HistoryOrigin
  @OptionGroup var moment: AtOption
  @OptionGroup var output: OutputOptions
  @Argument(help: "One setting.")
  var key: String?

  func run() async throws {
    let list = SettingList(try moment.state(try await origin.open()))
    guard let key else {
      return Terminal.out(
        try Rendering.text(list, pretty: list.pretty, format: output.format.rawValue))
    }
    guard let value = list.settings[key] else {
      throw SettingKey.problem(Setting(key, nil)).map { Failure($0, .usage) }
        ?? Failure("\(escapedForDisplay(key)) is not set")
    }
    Terminal.out(
      try Rendering.text([key: value], pretty: value + "\n", format: output.format.rawValue))
  }
}
