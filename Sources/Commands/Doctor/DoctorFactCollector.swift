// Gathers the facts for the doctor. It changes nothing: it takes no lock, binds no port, signals no
// process, and sends no request to other nodes that counts as contact with this node. Each step has
// a timeout, and all together take at most five seconds. If a disk or the network hangs, the other
// checks still run.

import Basics
import EventLog
import Glibc
import Kubernetes
import Membership
import NIOCore
import NIOPosix
package import NodeKit
import Platform
import Replay
import Transport

extension Diagnosis {
  /// Examines the node in a data dir, whether its agent runs or not.
  /// - Parameter id: the id of the only check to run; nil for all checks.
  package static func examine(_ directory: DataDirectory, only id: String? = nil) async -> Diagnosis
  {
    Diagnosis(await DoctorFactCollector(directory: directory).facts(), only: id)
  }
}

/// Gathers `DoctorFacts` about the node in a data dir.
struct DoctorFactCollector: Sendable {
  let directory: DataDirectory

  func facts() async -> DoctorFacts {
    guard
      var facts = await TimeLimit.runBlocking(
        .seconds(3), for: "the node's files", { gatherLocalFacts() })
    else {
      var facts = DoctorFacts(directory: directory.path, user: geteuid(), now: .now)
      facts.files = [.init(path: "", kind: .directory, mode: 0o700, owner: geteuid(), size: 0)]
      facts.accessProblem = "the data dir does not respond: its disk may hang"
      facts.isHung = true
      return facts
    }
    guard facts.accessProblem == nil, facts.file("")?.kind == .directory else { return facts }
    facts.listeners = DoctorProcesses.listeners(withProcessesOf: [])
    let hasSocket = facts.file("agent.sock") != nil
    async let status = hasSocket ? self.agentStatus() : (nil, nil)
    async let components = hasSocket ? componentFacts() : nil
    async let version = hasSocket ? askAgent(API.version) : nil
    async let options = hasSocket ? askAgent(API.options) : nil
    async let backup = askAgent(API.backup)
    let hasPods = hasSocket && facts.ownHost?.isLoopback == false
    async let firewalls = hasPods ? FirewallFacts.ofMachine() : []
    let hasSystemd = facts.hasServiceManager
    // Only root can have nft check a file.
    let isOwnMachine = facts.user == 0 && facts.ownHost?.isLoopback == false
    async let bootFirewall = isOwnMachine ? BootFirewall.ofMachine(hasSystemd: hasSystemd) : .init()
    if facts.isControlPlane {
      (facts.log, facts.state) =
        await TimeLimit.runBlocking(.milliseconds(1500), for: "the log") { readLog() }
        ?? (.unreadable("it could not be read in time"), nil)
      if facts.agent == nil {
        facts.datastoreDamage =
          await TimeLimit.runBlocking(.milliseconds(1500), for: "the datastore's files") {
            // If the examination fails or is late, LOG-06 does not pass: it has no agent to ask.
            try? LogExamination.datastoreDamage(of: directory, isWhole: false)
          } ?? nil
      }
    }
    let localFacts = facts
    async let portHolders = localFacts.agent == nil ? listeners(on: localFacts.ports) : nil
    async let apiservers = localFacts.isWorker ? apiservers(localFacts) : []
    facts.peers = await peers(localFacts)
    facts.apiservers = await apiservers
    facts.listeners = await portHolders ?? facts.listeners
    facts.components = await components
    (facts.agentStatus, facts.socketAnswers) = await status
    if let proxy = await version?["proxy"] { facts.hasProxy = proxy == "on" }
    checkOptions(&facts, running: await options)
    facts.backup = await backup
    facts.firewalls = await firewalls
    facts.bootFirewall = await bootFirewall
    if facts.suspectsFirewall {
      facts.firewalls = await FirewallFacts.watched(since: facts.firewalls)
    }
    return facts
  }

  /// Returns the listeners with the processes that hold `ports`; nil if that takes too long.
  private func listeners(on ports: [Int]) async -> [DoctorFacts.ListeningPort]? {
    await TimeLimit.runBlocking(.seconds(2), for: "the listeners") {
      DoctorProcesses.listeners(withProcessesOf: ports)
    }
  }

  private func gatherLocalFacts() -> DoctorFacts {
    var facts = DoctorFacts(directory: directory.path, user: geteuid(), now: .now)
    facts.filesystem = DoctorFiles.filesystem(directory.path)
    facts.ownDisks = directory.disks.dropFirst().compactMap { path in
      DoctorFiles.filesystem(path).map { (path, $0) }
    }
    facts.isFresh = directory.isFresh
    facts.hasServiceManager = directory.exists("/run/systemd/system")
    let unit = ["/etc", "/usr/local/lib", "/usr/lib", "/lib"].lazy
      .compactMap { ProcFiles.text("\($0)/systemd/system/muster.service") }.first
    facts.installer = .current
    facts.hasUnitFile =
      unit.map { directory.path == DataDirectory.defaultPath || $0.contains(directory.path) }
      ?? false
    facts.isClockSynchronized =
      directory.exists("/run/systemd/timesync")
      ? directory.exists("/run/systemd/timesync/synchronized") : nil
    facts.addresses = ThisMachine.addresses().map(\.host)
    guard let own = DoctorFiles.file(directory.path, named: "") else {
      if errno == EACCES { facts.accessProblem = "a parent directory cannot be accessed" }
      return facts
    }
    facts.files = [own]
    guard own.kind == .directory else { return facts }
    guard access(directory.path, R_OK | X_OK) == 0 else {
      facts.accessProblem = "only uid \(own.owner) can read the data dir"
      return facts
    }
    facts.files += DoctorFiles.tree(directory.path)
    facts.archiveBytes = facts.files.filter { $0.path.hasPrefix("archive/") }
      .reduce(0) { $0 + $1.size }
    facts.files.removeAll { $0.path.hasPrefix("archive/") && $0.path.count { $0 == "/" } > 1 }
    facts.agent = DoctorProcesses.agent(holding: directory.lock)
    readFiles(&facts)
    return facts
  }

  // MARK: Files

  private func readFiles(_ facts: inout DoctorFacts) {
    readOptions(&facts)
    facts.node = readResult { try NodeFile.load(directory) }
    // An unreadable letter names no other nodes.
    facts.knowsOtherNodes = (try? StoredIntroductions.load(directory))?.members.isEmpty == false
    facts.foreignLogDescription = facts.node.value.flatMap {
      directory.foreignLogDescription(for: $0)
    }
    if directory.exists(directory.identity + "/node.key")
      || directory.exists(directory.identity + "/node.crt")
    {
      facts.identity = readResult {
        Digest(bytes: try NodeIdentity.load(from: directory.identity).keyDigest)
      }
    }
    facts.worker = readResult { try WorkerState.load(directory) }
    facts.proxyArguments = readResult {
      directory.exists(directory.proxyArguments) ? try ProxyArguments.load(directory) : nil
    }
    facts.provider = readResult {
      try directory.read(directory.provider).map {
        try ProviderReader.addresses($0, file: directory.provider)
      }
    }
    if facts.node.value != nil { facts.kubernetes = DoctorFiles.kubernetes(directory) }
    if HookDirectory.exists(directory) { facts.hooks = HookDirectory(directory) }
    if let node = facts.node.value, facts.isControlPlane {
      facts.fenceHook = FenceHook.state(in: directory, of: node.name)
    }
    facts.hookLedger = readResult { try HookLedger.load(directory) }
    for role in NodeRole.allCases {
      do {
        _ = try JoinBundle(for: role, directory)
      } catch {
        facts.bundleProblems.append("\(error)")
      }
    }
  }

  /// Returns the value that `read` returns, `.absent` for nil, and `.broken` for an error.
  private func readResult<Value>(_ read: () throws -> Value?) -> ReadResult<Value> {
    do {
      return try read().map { .value($0) } ?? .absent
    } catch {
      return .unusable("\(error)")
    }
  }

  /// Reads the log. Damage can end the process that reads it, so another process tries it first.
  private func readLog() -> (ReadResult<DoctorFacts.LogFacts>, Cluster?) {
    guard directory.hasContent(directory.log) else { return (.absent, nil) }
    do {
      let examination = try LogExamination.run(directory.log, isWhole: false)
      if let damage = examination.damage { return (.unusable(damage), nil) }
      let log = try GuardedLogReader.open(directory.log)
      defer { log.close() }
      let space = try log.space()
      let found = DoctorFacts.LogFacts(
        last: log.lastIndex, lost: examination.metadata?.lostThrough ?? 0, used: space.used,
        fileSize: space.fileSize, mapSize: space.mapSize, fill: space.fill)
      let history = EventHistory(LogSource(log, name: directory.path))
      // Without a state, the checks that need one are skipped with "the log cannot be read".
      return (.value(found), try? history.state(at: history.head))
    } catch let error as LogError where error.kind == .damaged || error.kind == .foreign {
      return (.unusable("\(error)"), nil)
    } catch let failure as Failure where failure.exitCode == .damaged {
      return (.unusable("\(failure)"), nil)
    } catch {
      return (.unreadable("\(error)"), nil)
    }
  }

  // MARK: The agent and other nodes

  private func agentStatus() async -> (StatusAnswer?, Bool?) {
    do {
      return (try await LocalClient(directory).status(timeout: .milliseconds(2500)), true)
    } catch is APIError {
      return (nil, true)
    } catch {
      // A worker's status waits for the control plane, and its options do not.
      return (nil, await askAgent(API.options) != nil)
    }
  }

  /// Returns the answer of the running agent; nil if there is none.
  func askAgent<Answer>(_ route: API.Get<Answer>) async -> Answer? {
    try? await LocalClient(directory).call(route, timeout: .milliseconds(2500))
  }

  private func apiservers(_ facts: DoctorFacts) async -> [(address: String, problem: String?)] {
    let listed =
      facts.provider.value ?? facts.worker.value?.list.addresses.compactMap { Address($0) } ?? []
    return await listed.mapAtOnce { address in
      do {
        let channel = try await ClientBootstrap(group: MultiThreadedEventLoopGroup.singleton)
          .connectTimeout(.seconds(1))
          .connect(host: address.host.description, port: Int(address.port)).get()
        channel.close(promise: nil)
        return (address.description, nil)
      } catch {
        return (address.description, "\(ClusterClient.failure(of: error, address))")
      }
    }
  }
}

extension Array where Element: Sendable {
  /// Transforms all elements concurrently, and keeps their order.
  func mapAtOnce<Value: Sendable>(
    _ transform: @escaping @Sendable (Element) async -> Value
  ) async -> [Value] {
    await withTaskGroup(of: (Int, Value).self) { group in
      for (position, element) in enumerated() {
        group.addTask { (position, await transform(element)) }
      }
      var found: [(Int, Value)] = []
      for await value in group { found.append(value) }
      return found.sorted { $0.0 < $1.0 }.map(\.1)
    }
  }
}
