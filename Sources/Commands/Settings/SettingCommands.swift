// muster set, unset and get. Their help and completions come from the `SettingTable`.

import ArgumentParser
import Basics
import Kubernetes
import Membership
import NodeKit
import Platform
import Projections

extension SettingDefinition {
  /// The rows that `unset` completes.
  fileprivate static let changeable = SettingTable.named.filter { $0.setBy == nil }

  /// False also for an archive, which `unset` removes but another command makes.
  var isSettable: Bool { setBy == nil && !syntax.summary.hasPrefix("set by") }

  fileprivate var helpLine: String { "\(name): \(syntax.summary)\n    \(help)" }

  fileprivate var assignments: [String] {
    syntax.choices.isEmpty ? ["\(name)="] : syntax.choices.map { "\(name)=\($0)" }
  }
}

struct SetCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "set", abstract: "Change settings of the whole cluster.",
    discussion: """
      muster help settings lists them. A file that a setting names goes to all nodes and into \
      backups. The components restart node by node. If one does not come up, the change is taken \
      back, and the command exits with 1. It exits with 2, 5 or 6 if the change did not begin.

      With --force, network-policy=on lets existing NetworkPolicies take effect, and backup.to \
      accepts a target that has another cluster's backups.

      Examples:

        muster set kubelet.max-pods=200 kube-apiserver.event-ttl=2h
        muster set voters=5
        muster set --file cluster.conf --dry-run
      """)

  /// What `muster help settings` prints.
  static var settingsHelp: String {
    let lines = SettingTable.all.filter(\.isSettable).map(\.helpLine)
    return Terminal.screen.wrapped(lines.joined(separator: "\n"))
      + "\n\nTo change one: muster set KEY=VALUE      To see the values: muster get\n"
  }

  @OptionGroup var agent: LocalAgent
  @Argument(
    help: ArgumentHelp("Settings with their new values.", valueName: "key=value"),
    completion: .list(SettingDefinition.changeable.filter(\.isSettable).flatMap(\.assignments)))
  var settings: [String] = []
  @Option(file: "A file with more of them, one a line; - for standard input.")
  var file: String?
  @OptionGroup var options: SettingOptions

  func run() async throws {
    // Like `set voters 5`.
    let isPair = settings.count == 2 && !settings.contains { $0.contains("=") }
    var given = try (isPair ? [settings.joined(separator: "=")] : settings).map {
      try GivenSetting($0)
    }
    if let file { given += try GivenSetting.all(in: file) }
    guard !given.isEmpty else { throw ValidationError("name a setting, like kubelet.max-pods=200") }
    try await options.change(given, agent)
  }
}

struct UnsetCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "unset", abstract: "Give settings their defaults.",
    discussion: """
      Examples:

        muster unset kubelet.max-pods
        muster unset network --dry-run
      """)

  @OptionGroup var agent: LocalAgent
  @Argument(
    help: ArgumentHelp("Their names.", valueName: "key"),
    completion: .list(SettingDefinition.changeable.map(\.name)))
  var keys: [String]
  @OptionGroup var options: SettingOptions

  func run() async throws {
    try await options.change(keys.map(GivenSetting.init(unsetting:)), agent)
  }
}

/// What `set` and `unset` share.
struct SettingOptions: ParsableArguments {
  @OptionGroup var rollout: RolloutOptions
  @Flag(
    name: [.long, .customShort("y")], help: "Skip the countdown before a loss of availability.")
  var yes = false

  @Flag(help: "With --dry-run, exit with 9 if something would change.")
  var exitCode = false

  /// The exit code of a dry run that finds a difference.
  private static let wouldChange = ExitCode(9)

  func validate() throws {
    if exitCode, !rollout.dryRun { throw ValidationError("--exit-code needs --dry-run") }
  }

  /// Changes the settings of Kubernetes in one rollout, and then those of the policy.
  func change(_ given: [GivenSetting], _ agent: LocalAgent) async throws {
    var keys: Set<String> = []
    var policy: [(row: PolicyRow, value: String)] = []
    var others: [GivenSetting] = []
    for one in given {
      let key = one.setting.key
      guard keys.insert(key).inserted else { throw one.failure("\(quoted(key)) is named twice") }
      if let row = PolicyRow(named: key) {
        let value = one.setting.value ?? row.value(Policy())
        if let why = row.problem(with: value) { throw one.failure(why) }
        policy.append((row, value))
      } else {
        others.append(one)
      }
    }
    var isChange = others.isEmpty ? false : try await rollOut(others, agent)
    for (row, value) in policy where try await PolicySetter(agent, self).set(row, to: value) {
      isChange = true
    }
    guard isChange else { return Terminal.noteUnchanged("the cluster has these settings") }
    if exitCode { throw Self.wouldChange }
  }

  /// Sends the files that settings name, and rolls the settings out.
  /// - Returns: whether a value is new, or in a dry run would be.
  private func rollOut(_ given: [GivenSetting], _ agent: LocalAgent) async throws -> Bool {
    let store = SettingFiles(agent.directory, as: .controlPlane)
    let namesFiles = given.contains { SettingKey.namesFile($0.setting.key) }
    // Without the log, as on a worker, the agent refuses the change in its own words.
    let setup = namesFiles ? try? await agent.state().setup : nil
    var checked = try given.map { one in
      try one.checked(after: SettingKey.fileDigest(in: setup?[one.setting.key]).flatMap(store.read))
    }
    let namesTarget = checked.contains {
      $0.change.key == SettingKey.backupTarget && $0.change.value != nil
    }
    var earlier: KubernetesSetup?
    if namesTarget, !rollout.dryRun {
      checked += try await BackupSettings.prepare(for: checked.map(\.change), agent).map {
        try $0.checked()
      }
      earlier = try await agent.state().setup
    }
    let files = rollout.dryRun ? [] : checked.compactMap(\.file)
    let new = files.map(SettingFiles.digest).filter { store.read($0) == nil }
    for bytes in files { _ = try await agent.client.call(API.storeSettingFile(bytes)) }
    var isChange = true
    do {
      let plan = RolloutPlan(changing: checked.map(\.change))
      try await rollout.begin(plan, agent) { _ in isChange = false }
    } catch  where [.usage, .refused].contains(error.exitStatus) {
      await discard(new, agent)
      throw GivenSetting.locating(error, among: given)
    } catch  where error.exitStatus == .failed {
      // Such as a bucket that refuses the credentials. After a timeout, the change may yet begin.
      await discard(new, agent)
      throw error
    }
    if let earlier { try await BackupSettings.takeFirstBackup(since: earlier, agent) }
    return isChange
  }

  /// The files of a refused change may have passwords, and would go into every backup.
  private func discard(_ files: [Digest], _ agent: LocalAgent) async {
    guard !files.isEmpty else { return }
    do {
      let route = API.discardSettingFiles(files.map(\.description))
      _ = try await agent.client.call(route, timeout: .seconds(30))
    } catch {
      Terminal.note("warning: the servers keep the files of this command: \(error)")
    }
  }
}

struct GetCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "get", abstract: "Show the settings of the whole cluster.",
    discussion: """
      With a key it prints only the value, and exits with 1 if there is none. For objects of \
      Kubernetes: muster kubectl get. The format settings is a file for muster set --file, \
      without secrets.

      Examples:

        muster get
        muster get voters
        muster get dns.zones --content
        muster get -o settings > cluster.conf
      """)

  enum Format: String, ExpressibleByArgument, CaseIterable {
    case pretty, json, yaml, settings
  }

  @OptionGroup var origin: HistoryOrigin
  @OptionGroup var moment: AtOption
  @Option(name: formatNames(), help: "How to print it.")
  var format = Format.pretty
  @Argument(help: "One setting.", completion: .list(SettingTable.named.map(\.name)))
  var key: String?
  @Flag(help: "Print the file that the setting names, in place of its digest.")
  var content = false

  func validate() throws {
    if format == .settings, key != nil {
      throw ValidationError("-o settings prints all settings; leave out the key")
    }
    guard content else { return }
    if key == nil { throw ValidationError("--content needs a setting, like dns.zones") }
    if origin.file != nil {
      throw ValidationError("a history has only the digests of files; leave out --file")
    }
  }

  func run() async throws {
    let cluster = try moment.state(try await origin.open())
    if format == .settings { return Terminal.out(SettingsFile.text(of: cluster)) }
    let list = SettingList(cluster)
    guard let key else { return try show(list, pretty: list.pretty) }
    guard let value = list.settings[key] else { throw absence(of: key) }
    guard content else { return try show([key: value], pretty: value + "\n") }
    let text = try fileContent(of: key, value)
    try show([key: text], pretty: text)
  }

  private func show(_ answer: some Encodable, pretty: String) throws {
    Terminal.out(try AnswerRenderer.text(answer, pretty: pretty, format: format.rawValue))
  }

  private func absence(of key: String) -> Failure {
    guard let why = GivenSetting.problem(Setting(key, nil)) else {
      return Failure("\(escapedForDisplay(key)) is not set")
    }
    return Failure("\(why)\nFor objects of Kubernetes: muster kubectl get", .usage)
  }

  /// Reads from the data directory, so the caller needs the right to read the file itself.
  private func fileContent(of key: String, _ value: String) throws -> String {
    guard let syntax = SettingTable.definition(of: key)?.syntax, syntax.isFile,
      let digest = SettingKey.fileDigest(in: value)
    else { throw Failure("\(escapedForDisplay(key)) names no file; leave out --content", .usage) }
    let directory = origin.agent.directory
    let path = SettingFiles(directory, as: .controlPlane).path(digest)
    guard !syntax.isSecret else {
      throw Failure("muster prints no keys. Each server has them in \(path)", .refused)
    }
    guard let bytes = try directory.read(path), SettingFiles.digest(of: bytes) == digest else {
      throw Failure("\(path) is missing or damaged; run the command on another server")
    }
    guard let text = String(validating: bytes, as: UTF8.self) else {
      throw Failure("that file is not UTF-8 text; copy it from \(path)")
    }
    return text
  }
}
