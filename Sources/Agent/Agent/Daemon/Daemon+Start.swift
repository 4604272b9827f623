// Starts an agent from its data directory, and stops it.

import AgentAPI
import Certificates
import Components
import EventLog
import Glibc
import Hooks
import Hummingbird
import HummingbirdTLS
import Logging
import Membership
import NIOCore
import NIOPosix
import NodeFiles
package import NodeOptions
import Platform
import Replication
import Schema
import ServiceLifecycle
import Synchronization
import Transport
import UnixSignals

extension Daemon {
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
    let options = try givenOptions.merged()
    let directory = DataDirectory(options.dataDirectory)
    try directory.prepare()
    let lock = try AgentLock(directory)
    let logger = try options.locating {
      try LogOutput.logger(level: options.logLevel, format: options.logFormat)
    }
    for warning in options.warnings { logger.warning("\(warning)") }
    try Formation.recover(directory)
    try directory.requireFinishedRestore()
    var recorded = try NodeFile.load(directory)
    var settings = try await options.resolvedOnceAvailable(recorded: recorded, logger: logger)
    (settings.givenOptions, settings.options) = (givenOptions, options)
    if let old = recorded, old.name != settings.name {
      recorded = try options.locating { try Formation.rename(old, settings) }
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
    let file: NodeFile
    if let recorded {
      file = recorded
    } else {
      file = try Formation.form(settings, identity: identity, into: directory.identity)
      try Formation.recover(directory)
      logger.info("formed a cluster of its own", metadata: ["cluster": "\(file.cluster)"])
    }
    // The event loops end with the process: a background task may use one until then.
    let daemon = Daemon(
      lock: lock, settings: settings, identity: identity, file: file, logger: logger,
      coreGroup: MultiThreadedEventLoopGroup(numberOfThreads: 1),
      datastoreGroup: MultiThreadedEventLoopGroup(numberOfThreads: 1),
      group: MultiThreadedEventLoopGroup(numberOfThreads: 1))
    try await daemon.serve().get()
    if daemon.mustRestart { throw restartProcess() }
  }

  private func serve() async -> Result<Void, Failure> {
    let signals = await UnixSignalsSequence(trapping: .sigterm, .sigint)
    let signalTask = Task {
      for await _ in signals {
        state.withLock { $0.isTerminationRequested = true }
        end.finish(.success(()))
        return
      }
    }
    defer { signalTask.cancel() }
    loadBackupLedger()
    do {
      // Blocks other changes during the start. Peers repeat their notices of a new role or a
      // removal.
      try beginChange("the start")
      try await finishChanges()
      try await start()
    } catch {
      await stop()
      return .failure(Failure.cannot("start", error))
    }
    logger.info(
      "\(settings.name) serves", metadata: ["cluster": "\(settings.clusterAddress)"])
    let isManaged = ServiceNotification.send("READY=1\nSTATUS=\(settings.name) serves")
    let statusTask = isManaged ? Task { await self.reportServiceStatus() } : nil
    let settleTask = Task { await self.settleIntents() }
    let addressTask = Task { await self.endOnceMoved() }
    let backupTask = Task { await self.takeScheduledBackups() }
    let outcome = await end.wait()
    settleTask.cancel()
    addressTask.cancel()
    backupTask.cancel()
    statusTask?.cancel()
    if !mustRestart { ServiceNotification.send("STOPPING=1\nSTATUS=\(settings.name) is stopping") }
    logger.info("stopping")
    await stop()
    await TimeLimit.run(.seconds(1)) { await backupTask.value }
    return outcome
  }

  /// Finishes changes that a crash interrupted and that need no answer from the cluster.
  private func finishChanges() async throws {
    try setDamagedIntentsAside()
    if let intent = try LeaveIntent.load(directory), intent.departed {
      try await formNewCluster(intent)
    }
    if let intent = try JoinIntent.load(directory), let answer = intent.answer {
      let string = try JoinString(parsing: intent.connection)
      try await switchOver(
        intent, answer,
        joinedBy: Self.digest(string.address + "/" + string.token).description, report: { _ in })
    }
  }

  /// Moves damaged intent files aside, so that they do not prevent the start.
  private func setDamagedIntentsAside() throws {
    for (path, command, isReadable) in [
      (directory.joinIntent, "join", (try? JoinIntent.load(directory)) != nil),
      (directory.leaveIntent, "leave", (try? LeaveIntent.load(directory)) != nil),
    ] where !isReadable && directory.exists(path) {
      let kept = try directory.setAside(path, as: "damaged")
      logger.warning(
        """
        \(path) is damaged and was moved to \(kept). If a \(command) was in progress, run muster \
        \(command) again
        """)
    }
  }

  private func start() async throws {
    if case .starting = mode { try await startNode() }
    endChange()
    if servers.withLock({ $0.cluster.isEmpty }) { try await startClusterServers() }
    await startMetricsServer()
    try await startLocalServer()
    try saveAddress()
    await tellOfUnusedHints()
    await announceEndpoints()
  }

  /// Saves the address and ports, for later starts without these options.
  private func saveAddress() throws {
    let newFile = state.withLock { state in
      var newFile = state.file
      newFile.address = settings.address.description
      newFile.isAddressChosen = settings.isAddressChosen
      newFile.clusterPort = settings.clusterPort
      newFile.datastorePort = settings.datastorePort
      newFile.apiserverPort = settings.apiserverPort
      defer { state.file = newFile }
      return newFile == state.file ? nil : newFile
    }
    try loggingFailure { try newFile?.save(directory) }
  }

  /// Writes a file that the node does not need, and only logs a failure, such as a full disk.
  func loggingFailure(_ write: () throws -> Void) rethrows {
    do {
      try write()
    } catch let failure as Failure {
      logger.warning("\(failure); this node serves anyway")
    }
  }

  /// Stops the agent without failing open requests: another node leads first, then the requests are
  /// answered, and the node stops last.
  private func stop() async {
    state.withLock { $0.isStopping = true }
    await releaseComponents(withdraws: true)
    if case .controlPlane(let node) = mode {
      await node.handOver()
      // Answers long polls and ends streams.
      node.appliedState.close()
      // New local clients find no socket. Clients that are connected get an answer that closes
      // their connection.
      try? directory.remove(directory.socket)
      try? await Task.sleep(for: Self.closeDelay)
    }
    await hooks.stop(killing: true)
    let (local, metrics) = servers.withLock { servers in
      defer { (servers.local, servers.metrics) = (nil, nil) }
      return (servers.local, servers.metrics)
    }
    async let stoppedKubernetes: Void = stopKubernetes()
    async let stoppedCluster: Void = stopClusterServers()
    async let stoppedMetrics: Void? = metrics?.stop()
    await local?.stop()
    _ = await (stoppedKubernetes, stoppedCluster, stoppedMetrics)
    await stopNode(keepsComponents: true)
    if let client = servers.withLock({ $0.client }) { await client.shutdown() }
    try? directory.remove(directory.socket)
  }

  /// The time in which answers ask clients to close, before the server closes.
  private static let closeDelay = Duration.milliseconds(100)

  // MARK: The node

  /// Starts the node in the role that `file` names.
  func startNode() async throws {
    let hooks = ControlPlane.Hooks(
      departed: { departure in Task { await self.learnOfDeparture(departure) } },
      demoted: { notice in Task { await self.learnOfDemotion(notice) } },
      promoted: { Task { await self.learnOfPromotion() } },
      recovered: { mark, peer in Task { await self.learnOfRecovery(mark, from: peer) } },
      stopped: { failure in self.end.finish(.failure(failure)) })
    let isArbiter = file.role == .controlPlane && file.isArbiter == true
    updateSettings { $0.isArbiter = isArbiter }
    // Before the datastore serves: the node may have changed its cluster while no agent ran.
    await Supervisor.clear(directory, keeping: componentNode)
    let newMode: Mode
    if let departure = file.departed {
      newMode = .departed(departure)
    } else if file.role == .worker {
      newMode = .worker(try await WorkerNode.start(context, client: client, hooks: hooks))
    } else {
      newMode = .controlPlane(try await ControlPlane.start(context, hooks: hooks))
    }
    state.withLock { $0.mode = newMode }
    if case .controlPlane(let node) = newMode {
      beginInquiries(node)
      beginLookingForCopies(node)
      startNotifyingPredecessor(node)
      beginLookingForRivals(node)
    }
    startHooks()
    do {
      switch newMode {
      case .controlPlane(let node):
        await Supervisor.endOrphanedAPIServer(directory, host: self)
        try await startKubernetes(node)
        beginFollowingRotations(node)
      case .worker(let worker):
        try loggingFailure(writeWorkerKubeconfig)
        beginFollowingRotations(worker)
      case .starting, .departed: break
      }
    } catch {
      await stopNode(keepsComponents: true)
      throw error
    }
    await startComponents()
  }

  /// - Parameter keepsComponents: whether Kubernetes goes on, because the same node starts again.
  func stopNode(keepsComponents: Bool = false) async {
    await keepsComponents ? releaseComponents() : stopComponents()
    await hooks.stop()
    let mode = state.withLock { state in
      defer { state.mode = .starting }
      return state.mode
    }
    await stopKubernetes()
    switch mode {
    case .controlPlane(let node): await node.stop()
    case .worker(let worker): await worker.stop()
    case .starting, .departed: break
    }
  }

  /// Reports this node's addresses to the log if they differ.
  func announceEndpoints() async {
    guard let ownID = file.nodeID else { return }
    let role: NodeRole = file.role == .worker ? .worker : .controlPlane
    if let domain = settings.failureDomain, settings.reportedVersion(for: role).failureDomain == nil
    {
      logger.warning(
        """
        --failure-domain \(quoted(domain)) is too long to replace the recorded one; it counts only \
        if this node joined with it
        """)
    }
    switch mode {
    case .controlPlane(let node): await announce(ownID, by: node)
    case .worker(let worker):
      worker.announce(ownID, version: settings.reportedVersion(for: .worker).field)
    case .starting, .departed: break
    }
  }

  private func announce(_ ownID: NodeID, by node: ControlPlane) async {
    Task {
      // Compared with a confirmed state: a copy of this node's disk may have recorded another
      // address while this node was down.
      while await !node.driver.confirm(timeout: .seconds(30)) {
        guard !isStopping, case .controlPlane(let current) = mode, current === node else { return }
        try? await Task.sleep(for: .milliseconds(100))
      }
      while !Task.isCancelled, let update = await endpointUpdate(node, ownID, isReady: nil) {
        let outcome = await node.driver.submit(
          Membership.Request(
            id: .generate(), command: .refreshEndpoints(update), actor: settings.name, origin: ownID
          ),
          timeout: .seconds(30))
        switch outcome {
        case .committed: return
        case .refused(_, _, let message):
          logger.warning("this node's addresses were not recorded: \(message)")
          return
        case .unknown, .notLeader:
          guard case .controlPlane(let current) = mode, current === node else { return }
        }
      }
    }
  }

  // MARK: Servers

  func startClusterServers() async throws {
    let tlsSettings = try TLSSettings.clusterAPI(identity: identity)
    let tls = TLSChannelConfiguration(
      tlsConfiguration: tlsSettings.configuration, customVerificationCallback: tlsSettings.verify)
    let responder = Routes(daemon: self, isLocal: false).router().buildResponder()
    var newServers: [HTTPServer] = []
    let port = settings.clusterPort
    newServers.append(
      try await HTTPServer.start(
        responder, on: .hostname(settings.listen.description, port: port),
        named: "\(settings.listen.bracketed):\(port)", tls: tls,
        pendingConnections: pendingConnections, loops: httpGroup, logger: logger))
    for extra in settings.extraClusterAddresses where extra.host != settings.listen {
      do {
        newServers.append(
          try await HTTPServer.start(
            responder, on: .hostname(extra.host.description, port: port), named: "\(extra)",
            tls: tls, pendingConnections: pendingConnections, loops: httpGroup, logger: logger))
      } catch {
        logger.info("not listening on \(extra): \(error)")
      }
    }
    servers.withLock { $0.cluster = newServers }
  }

  func stopClusterServers() async {
    let running = servers.withLock { servers in
      defer { servers.cluster = [] }
      return servers.cluster
    }
    await withTaskGroup(of: Void.self) { stops in
      for server in running { stops.addTask { await server.stop() } }
    }
  }

  private func startLocalServer() async throws {
    try directory.remove(directory.socket)
    let server = try await HTTPServer.start(
      Routes(daemon: self, isLocal: true).router().buildResponder(),
      on: .unixDomainSocket(path: directory.socket), named: directory.socket, tls: nil,
      loops: httpGroup, logger: logger)
    servers.withLock { $0.local = server }
  }
}
