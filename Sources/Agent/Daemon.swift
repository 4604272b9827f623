import Glibc
import Lifecycle
import Logging
package import NodeKit
import Platform
import Synchronization
import Transport
import UnixSignals

/// The agent: a process that runs one node, whose role and cluster can change without a restart.
/// It has the options, the signals, and the order in which the node starts and stops.
package final class Daemon: Sendable {
  /// Held for as long as the agent runs.
  private let lock: AgentLock
  private let agent: RunningNode
  private let roles: Roles
  private let services = ServiceStack()
  /// Whether this machine has another address, so that the process restarts instead of ending.
  private let hasMoved = Atomic(false)
  private let isTerminated = Atomic(false)

  private init(_ agent: RunningNode, holding lock: AgentLock) {
    self.lock = lock
    self.agent = agent
    roles = Roles(agent)
  }

  private var mustRestart: Bool {
    hasMoved.load(ordering: .relaxed) && !isTerminated.load(ordering: .relaxed)
  }

  /// Runs an agent until it receives SIGTERM or SIGINT or fails.
  /// - Throws: `Failure` with the exit code of the process.
  package static func run(_ givenOptions: AgentOptions) async throws {
    umask(0o077)
    // A file over its size limit must fail the write, not end the process.
    signal(SIGXFSZ, SIG_IGN)
    signal(SIGPIPE, SIG_IGN)
    // An ignored SIGCHLD would hide the exit status of hooks.
    signal(SIGCHLD, SIG_DFL)
    OpenFiles.raiseLimit()
    _ = OpenFiles.inheritedDescriptors
    _ = ThisProgram.path
    let options = try givenOptions.merged()
    let directory = DataDirectory(options.dataDirectory)
    try directory.prepare()
    let lock = try AgentLock(directory)
    let logger = try options.locating {
      try LogOutput.logger(level: options.logLevel, format: options.logFormat)
    }
    for warning in options.warnings { logger.warning("\(warning)") }
    try InitialNodeFiles.settle(directory)
    try directory.requireFinishedRestore()
    var recorded = try NodeFile.load(directory)
    var settings = try await options.resolvedOnceAvailable(recorded: recorded, logger: logger)
    settings.givenOptions = givenOptions
    settings.options = options
    if let old = recorded, old.name != settings.name {
      recorded = try await InitialNodeFiles.rename(old, settings)
      logger.notice(
        """
        \(old.name) is \(settings.name) now, in a new cluster of its own; its old log is in archive/
        """)
    }
    let identity: NodeIdentity
    do {
      identity = try NodeIdentity.loadOrCreate(in: directory.identity)
    } catch {
      throw Failure("cannot read this node's identity: \(error)")
    }
    let runner = ChangeRunner(recorded ?? NodeFile(firstNodeWith: settings), logger: logger)
    if recorded == nil {
      try await runner.run(.firstStart(runner.file), settings)
      logger.info("formed a cluster of its own", metadata: ["cluster": "\(runner.file.cluster)"])
    }
    let daemon = Daemon(
      RunningNode(runner, settings, identity: identity, logger: logger), holding: lock)
    let signals = await UnixSignalsSequence(trapping: .sigterm, .sigint)
    async let _ = daemon.end(at: signals)
    try await daemon.serve()
    if daemon.mustRestart { throw restartProcess() }
  }

  private func end(at signals: UnixSignalsSequence) async {
    for await _ in signals {
      isTerminated.store(true, ordering: .relaxed)
      agent.end(.success(()))
    }
  }

  private func serve() async throws {
    do { try await start() } catch {
      await stop()
      throw Failure.cannot("start", error)
    }
    let settings = agent.settings
    let logger = agent.logger
    logger.info("\(settings.name) serves", metadata: ["cluster": "\(settings.clusterAddress)"])
    let isManaged = ServiceNotification.send("READY=1\nSTATUS=\(settings.name) serves")
    services.start(
      roles.services.ofAgent(isManaged: isManaged) { [self] address in
        logger.notice("this machine's address changed from \(settings.address) to \(address)")
        hasMoved.store(true, ordering: .relaxed)
        agent.end(.success(()))
      })
    try await agent.changed.wait { agent.outcome != nil }
    if !mustRestart {
      ServiceNotification.send("STOPPING=1\nSTATUS=\(agent.settings.name) is stopping")
    }
    logger.info("stopping")
    await stop()
    try agent.outcome?.get()
  }

  private func start() async throws {
    // Blocks other changes during the start. Peers repeat their notices of a new role or a removal.
    try agent.changes.begin(.start)
    try JoinIntent.setAsideIfDamaged(agent.directory, agent.logger)
    try LeaveIntent.setAsideIfDamaged(agent.directory, agent.logger)
    while let change = try NodeChange.interrupted(agent.file, agent.settings) {
      try await agent.apply(change)
      guard case .join(_, let answer) = change else { continue }
      try await JoinOperation(agent.acting).waitForLog(answer, timeout: .seconds(60))
    }
    if case .starting = agent.mode { try await roles.startNode() }
    agent.changes.end()
    try await roles.listeners.openClusterPort()
    await roles.listeners.openMetricsPort()
    try await roles.listeners.openSocket()
    try await agent.apply(.address)
    await agent.warnOfUnusedPeerOptions()
    agent.announceEndpoints()
  }

  /// Stops the agent without failing open requests: another node leads first, then the requests are
  /// answered, and the node stops last.
  private func stop() async {
    agent.beginStopping()
    services.cancel()
    // A change in progress may wait for a hook, which is killed below.
    await TimeLimit.run(.seconds(1)) { await self.services.stop() }
    if isTerminated.load(ordering: .relaxed) { await roles.services.announceStop() }
    await roles.releaseComponents(withdraws: true)
    if case .controlPlane(let node) = agent.mode {
      // An agent that restarts itself is back in a moment, and one that failed may not be able to.
      if !mustRestart, case .success? = agent.outcome {
        await ShutdownHandover(agent).run(on: node)
      }
      await node.handOver()
      // Answers long polls and ends streams.
      node.appliedState.close()
      // New local clients find no socket. Clients that are connected get an answer that closes
      // their connection, for a moment before the server closes.
      try? agent.directory.remove(agent.directory.socket)
      try? await Task.sleep(for: .milliseconds(100))
    }
    await agent.hooks.stop(killing: true)
    async let stopped: Void = roles.stopJobs()
    await roles.listeners.close()
    await stopped
    await roles.stopNode(keepsKubernetes: true)
    await TimeLimit.run(.seconds(1)) { await self.agent.tasks.stop() }
    await agent.client.shutdown()
    // A socket file that remains only refuses connections.
    try? agent.directory.remove(agent.directory.socket)
  }
}
