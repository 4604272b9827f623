// The options of an agent, from flags, environment, `agent.yaml` and defaults, in this order.

import Basics
import FoundationEssentials
import Membership
import Platform

/// Options as given by flags or environment; nil if not given. `OptionDefinition` describes them.
package struct AgentOptions: Equatable, Sendable {
  package var dataDirectory = "/var/lib/muster"
  package var config: String?
  package var name: String?
  package var address: String?
  package var listen: String?
  package var extraAddresses: [String] = []
  package var clusterPort: Int?
  package var datastorePort: Int?
  package var apiserverPort: Int?
  package var apiserverEndpoint: String?
  package var datastoreAPI: String?
  package var failureDomain: String?
  /// `NAME=ADDRESS`: new addresses of nodes that moved while this one was down.
  package var peers: [String] = []
  /// A duration like 90s or 10m.
  package var hookTimeout: String?
  /// A duration like 5s or 10m.
  package var watchProgress: String?
  package var metrics: String?
  /// The directory with the programs of Kubernetes.
  package var kubernetes: String?
  package var labels: [String] = []
  package var taints: [String] = []
  /// For a new Kubernetes; later, the settings of these names count.
  package var podRange: String?
  package var serviceRange: String?
  package var clusterDomain: String?
  /// A schedule like `every 6h, keep 12, to DIRECTORY`.
  package var backup: String?
  package var acceptsMicroK8s: Bool?
  package var hasNoProxy: Bool?
  package var logLevel: String?
  package var logFormat: String?
  /// Messages about unknown keys in `agent.yaml`, with file and line.
  package var unknownKeys: [String] = []
  /// A message about a file that looks like `agent.yaml`, and is not read.
  var ignoredFile: String?
  /// The file and line of each option from the file, by name.
  var locations: [String: String] = [:]
  /// The names of the options from the environment.
  var fromEnvironment: Set<String> = []

  package init() {}

  /// What an operator wrote in vain.
  package var warnings: [String] { unknownKeys + [ignoredFile].compactMap { $0 } }

  /// The path of `agent.yaml`.
  var file: String { config ?? DataDirectory(dataDirectory).configFile }

  /// Returns the options with missing ones from `agent.yaml` (or `--config FILE`).
  /// - Throws: `Failure` with file and line.
  package func merged() throws -> AgentOptions {
    var out = self
    let current = FileManager.default.currentDirectoryPath
    out.makeDirectoriesAbsolute(in: current)
    if let bytes = try DataDirectory(dataDirectory).read(file) {
      try out.fill(from: bytes, file: file)
      let path = URL(filePath: file.hasPrefix("/") ? file : current + "/" + file)
      out.makeDirectoriesAbsolute(in: path.deletingLastPathComponent().path)
    } else if config != nil {
      throw Failure("cannot read \(file): no such file", .usage)
    }
    let misnamed = DataDirectory(dataDirectory).path + "/agent.yml"
    if config == nil, DataDirectory(dataDirectory).exists(misnamed) {
      out.ignoredFile = "\(misnamed) is not read; its options belong in \(file)"
    }
    return out
  }

  /// An empty path stands for none.
  private mutating func makeDirectoriesAbsolute(in base: String) {
    for case .directory(let property) in OptionDefinition.all.map(\.property) {
      guard let path = self[keyPath: property], !path.hasPrefix("/") else { continue }
      let parts = (base + "/" + path).split(separator: "/").filter { $0 != "." }
      self[keyPath: property] = path.isEmpty ? nil : "/" + parts.joined(separator: "/")
    }
  }

  private func domain() throws -> String? {
    guard let failureDomain else { return nil }
    let size = FailureDomain.encoded(failureDomain).utf8.count
    guard (1...FailureDomain.limit).contains(size) else {
      throw Failure(
        "--failure-domain \(quoted(failureDomain)): it takes \(size) of 1 to "
          + "\(FailureDomain.limit) bytes (characters other than letters, digits and signs of "
          + "ASCII take 3 or more)", .usage)
    }
    return failureDomain
  }

  /// Checks the options and fills in defaults.
  /// - Parameters:
  ///   - recorded: this node's file from its last run.
  ///   - takesVirtual: whether the address of a container bridge or a VPN is acceptable.
  /// - Throws: `Failure` with exit code 2 that names the problem; `MissingAddress`.
  package func resolved(recorded: NodeFile?, takesVirtual: Bool = true) throws -> AgentSettings {
    let machineAddresses = ThisMachine.addresses()
    let (settings, hasAddress) = try self.settings(
      recorded: recorded, among: machineAddresses, takesVirtual: takesVirtual)
    // Checked last: while a node waits for an address, all other options are valid.
    guard hasAddress else {
      guard let old = recorded.flatMap({ try? Host(parsing: $0.address) }), !old.isLoopback else {
        throw MissingAddress.any(machineAddresses)
      }
      throw MissingAddress.lost(old, machineAddresses, advice: adviceToMove)
    }
    try MissingAddress.require(settings.listen, among: machineAddresses)
    return settings
  }

  /// The ranges and the domain that were given for a new cluster, by key, in the log's spelling.
  package var firstSettings: [String: String] {
    let given = [
      SettingKey.podRange: podRange, SettingKey.serviceRange: serviceRange,
      SettingKey.domain: clusterDomain,
    ]
    var values: [String: String] = [:]
    for case (let key, let text?) in given { values[key] = Setting(key, typed: text).value }
    return values
  }

  func requireValidFirstSettings() throws(Failure) {
    for setting in Setting.list(firstSettings) {
      if let why = SettingKey.problem(setting) { throw Failure("--\(setting.key): \(why)", .usage) }
    }
  }

  /// Checks all options, but not whether this machine has the address.
  func settings(
    recorded: NodeFile?, among machineAddresses: [MachineAddress], takesVirtual: Bool
  ) throws -> (settings: AgentSettings, hasAddress: Bool) {
    let name = try nodeName(recorded)
    let choice = try ownAddress(recorded, among: machineAddresses, takesVirtual: takesVirtual)
    let host = choice?.host ?? .ipv4(0x7f00_0001)
    let listen = try self.listen.map { try Self.host($0, "--listen") } ?? host
    let extra =
      try extraAddresses.isEmpty && address == nil
      ? machineAddresses.filter {
        !$0.host.isLoopback && !$0.isTemporary && !$0.floats(among: machineAddresses)
      }.map(\.host)
      : extraAddresses.map { try Self.host($0, "--extra-address") }
    for (flag, host) in [("--address", host)] + extra.map({ ("--extra-address", $0) }) {
      guard let why = host.unreachableReason else { continue }
      throw Failure(
        "\(flag) \(host) cannot be reached by others: \(why); give an address of this machine and "
          + "use --listen to bind elsewhere", .usage)
    }
    var settings = AgentSettings(
      dataDirectory: DataDirectory(dataDirectory), name: name, address: host,
      isAddressChosen: choice?.isChosen, listen: listen, extraAddresses: extra,
      clusterPort: try Self.port(
        clusterPort ?? recorded?.clusterPort, OptionDefault.clusterPort, "--cluster-port"),
      datastorePort: try Self.port(
        datastorePort ?? recorded?.datastorePort, OptionDefault.datastorePort, "--datastore-port"),
      apiserverPort: try Self.port(
        apiserverPort ?? recorded?.apiserverPort, OptionDefault.apiserverPort, "--apiserver-port"),
      givenEndpoint: try apiserverEndpoint.map {
        try Self.address($0, "--apiserver-endpoint")
      },
      datastoreAPI: try datastoreAPI.map { text throws(Failure) in
        try DatastoreAPIAddress(parsing: text)
      },
      metrics: try metrics.map { try Self.address($0, "--metrics") },
      backup: try backup.map { try BackupSchedule(parsing: $0) },
      watchProgress: try watchProgress.map { try Self.duration($0, "--watch-progress") }
        ?? OptionDefault.watchProgress,
      failureDomain: try domain(), peers: try peerAddresses(),
      hookTimeout: try parsedHookTimeout(), acceptsMicroK8s: acceptsMicroK8s ?? false,
      hasProxy: !(hasNoProxy ?? false), kubernetes: kubernetes,
      chosenAddresses: extraAddresses.isEmpty ? [] : extra)
    settings.use(programs: settings.dataDirectory.managedPrograms)
    try requireValidFirstSettings()
    try marks.validate()
    let ports = [settings.clusterPort, settings.datastorePort, settings.apiserverPort]
    guard Set(ports).count == ports.count else {
      throw Failure(
        "--cluster-port, --datastore-port and --apiserver-port are "
          + ports.map(String.init).joined(separator: ", ") + ": give each a port of its own",
        .usage)
    }
    return (settings, choice != nil)
  }

  private func peerAddresses() throws -> [String: Host] {
    var out: [String: Host] = [:]
    for text in peers {
      let parts = text.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
      guard parts.count == 2, !parts[0].isEmpty else {
        throw Failure("--peer \(quoted(text)): a name and an address, like n2=10.0.0.2", .usage)
      }
      out[parts[0].lowercased()] = try Self.host(String(parts[1]), "--peer")
    }
    return out
  }

  private func parsedHookTimeout() throws -> Duration {
    guard let hookTimeout else { return OptionDefault.hookTimeout }
    let timeout = try Self.duration(hookTimeout, "--hook-timeout")
    guard timeout <= .seconds(86_400) else {
      throw Failure("--hook-timeout \(hookTimeout): a hook may take a day at most", .usage)
    }
    return timeout
  }

  func nodeName(_ recorded: NodeFile?) throws -> String {
    var name = (self.name ?? recorded?.name ?? ThisMachine.hostName()).lowercased()
    if let recorded, name == recorded.earlierName { name = recorded.name }
    do throws(NodeName.Invalid) {
      try NodeName.validate(name)
    } catch {
      throw Failure(
        "the node name \(quoted(name)) cannot be used: \(error); give another with --name", .usage)
    }
    return name
  }

  static func host(_ text: String, _ flag: String) throws -> Host {
    try parse(text, flag) { try Host(parsing: $0) }
  }

  private static func address(_ text: String, _ flag: String) throws -> Address {
    try parse(text, flag) { try Address(parsing: $0) }
  }

  private static func duration(_ text: String, _ flag: String) throws -> Duration {
    try parse(text, flag) { try DurationText.parse($0) }
  }

  private static func parse<Value>(
    _ text: String, _ flag: String, by parser: (String) throws -> Value
  ) throws -> Value {
    do {
      return try parser(text)
    } catch {
      throw Failure("\(flag) \(quoted(text)): \(error)", .usage)
    }
  }

  private static func port(_ port: Int?, _ defaultPort: Int, _ flag: String) throws -> Int {
    let port = port ?? defaultPort
    guard (1...65535).contains(port) else {
      throw Failure("\(flag) \(port): a port is from 1 to 65535", .usage)
    }
    return port
  }
}
