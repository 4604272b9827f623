// Every change of a node, on real files and without a running role: crashed after each of its
// steps, and with steps that fail.

import Basics
import Foundation
import Testing

@testable import EventLog
@testable import Kubernetes
@testable import Lifecycle
@testable import Membership
@testable import NodeKit
@testable import Platform
@testable import Replay
@testable import Transport

@Suite("A change of the node")
struct ChangeTests {
  enum Case: CaseIterable {
    case firstStart, restore, join, joinAsWorker, moveToSuccessor, leave, leaveAsWorker, removal
    case promotion, demotion, arbiter, promise, recovery, following, newCA, address

    var beginsAsWorker: Bool { [.moveToSuccessor, .leaveAsWorker, .promotion].contains(self) }
    /// Whether the next start finishes it without being asked again.
    var hasIntent: Bool {
      [.join, .joinAsWorker, .moveToSuccessor, .leave, .leaveAsWorker].contains(self)
    }
  }

  /// A host that does what a test tells it at each step.
  final class Agent: RoleHost {
    let ended = Shared<String?>(nil)
    let atStep: @Sendable (RoleStep) async throws -> Void

    init(_ atStep: @escaping @Sendable (RoleStep) async throws -> Void = { _ in }) {
      self.atStep = atStep
    }
    func perform(_ step: RoleStep) async throws { try await atStep(step) }
    func end(_ failure: Failure) { ended.replace(by: failure.message) }
  }

  /// What counts of a data directory. Ids that a change draws are left out.
  struct Snapshot: Equatable {
    var file: NodeFile?
    var lastIndex: UInt64?
    var caKey: [UInt8]?
    var files: [String]

    /// Also checks what every start needs: keys, and a log or a list that fits node.json.
    init(_ directory: DataDirectory, known ids: [String]) throws {
      file = try NodeFile.load(directory)
      caKey = try directory.read(directory.kubernetes + "/ca.key")
      files = [directory.joinIntent, directory.leaveIntent, directory.workerState].filter(
        directory.exists)
      guard let found = file else { return }
      _ = try NodeIdentity.load(from: directory.identity)
      if found.role == .worker {
        #expect(!directory.hasContent(directory.log) && caKey == nil)
        #expect(try WorkerState.load(directory)?.list.cluster == found.cluster)
      } else {
        let log = try EventLog.open(directory: directory.log, mode: .readOnly)
        defer { log.close() }
        #expect(ClusterID(log.identity.cluster) == found.clusterID)
        #expect(NodeID(log.identity.node) == found.nodeID)
        lastIndex = log.lastIndex
      }
      if !ids.contains(found.cluster) {
        file?.cluster = "new"
        file?.node = "new"
      }
    }
  }

  private static let first = NodeFile(
    cluster: ClusterID(0xa).description, node: NodeID(0xaa).description, name: "n1",
    role: .controlPlane,
    address: "10.0.0.9", clusterPort: 25000, datastorePort: 19001, apiserverPort: 16443)
  private static let ids = [0xa, 0xb, 0xc].map { ClusterID($0).description }
  private static let certificateAuthorities = (0..<2).compactMap { _ in
    try? KubernetesCA.generate()
  }

  private static func answer(_ cluster: String, withKey: Bool = true) -> JoinAnswer {
    let server = EndpointsAnswer.ListedServer(
      node: NodeID(0xbb).description, name: "n2", apiserver: "10.0.0.2:16443",
      cluster: "10.0.0.2:25000",
      key: Digest(words: [1, 2, 3, 4]).description)
    return JoinAnswer(
      cluster: cluster, incarnation: 1, index: 9, name: "n2",
      endpoints: EndpointsAnswer(cluster: cluster, incarnation: 1, index: 9, servers: [server]),
      members: [], introductions: [],
      kubernetesCA: certificateAuthorities[1].certificatePEM,
      kubernetesKey: withKey ? certificateAuthorities[1].privateKeyPEM : nil, clock: 0)
  }

  private static func join(
    _ cluster: String, worker: Bool, as node: String? = nil, _ directory: DataDirectory
  ) throws -> NodeChange {
    let digits = String(repeating: "0123456789abcdef", count: 2)
    let join = LocalJoin(
      connection: "10.0.0.2:25000/\(digits)/\(digits)", worker: worker, dryRun: false,
      replaces: nil, timeoutSeconds: 1)
    var intent = JoinIntent(join, certificate: [])
    let answer = answer(cluster, withKey: !worker)
    intent.answer = answer
    intent.node = node
    try intent.save(directory)
    return .join(intent, answer)
  }

  /// Creates the node that a case begins with.
  private func prepare(_ which: Case, _ settings: AgentSettings) async throws {
    guard which != .firstStart else { return }
    let runner = ChangeRunner(Self.first, logger: quietLogger)
    let directory = settings.dataDirectory
    try await runner.run(.firstStart(Self.first), settings)
    try KubernetesFiles(directory).store(
      certificate: Self.certificateAuthorities[0].certificatePEM,
      key: Self.certificateAuthorities[0].privateKeyPEM)
    if which.beginsAsWorker {
      try await runner.run(try Self.join(Self.ids[1], worker: true, directory), settings)
    }
  }

  /// Returns the change, with its intent on the disk, as a command does.
  private func change(_ which: Case, of file: NodeFile, _ settings: AgentSettings) throws
    -> NodeChange
  {
    let directory = settings.dataDirectory
    switch which {
    case .firstStart: return .firstStart(file)
    case .restore:
      let new = NodeFile(firstNodeWith: settings)
      return .restore(new) {
        try InitialNodeFiles.form(new, settings, identity: directory.newIdentity, datastore: .later)
      }
    case .join, .joinAsWorker:
      return try Self.join(Self.ids[1], worker: which == .joinAsWorker, directory)
    case .moveToSuccessor:
      _ = try NodeIdentity.loadOrCreate(in: directory.newIdentity)
      return try Self.join(Self.ids[2], worker: true, as: NodeID(0xcc).description, directory)
    case .leave, .leaveAsWorker:
      let intent = LeaveIntent(cluster: file.cluster, departed: true, keepsCA: true)
      try intent.save(directory)
      return .leave(intent, file, settings)
    case .removal:
      let farewell = HookContext(file, directory).departure(
        .removed, index: 7, actor: "root", before: nil)
      return .removal(.init(index: 7, actor: "root", how: "removed"), farewell: farewell)
    case .promotion: return .promotion(Self.answer(file.cluster))
    case .demotion: return .demotion(Self.answer(file.cluster).endpoints, since: 9)
    case .arbiter: return .arbiter(true)
    case .promise: return .promise(2, current: 1)
    case .recovery:
      let log = try EventLog.open(directory: directory.log, mode: .readOnly)
      defer { log.close() }
      let tail = try EventHistory(LogSource(log, applied: .max)).state(at: log.lastIndex)
      let event = ClusterRecovered(
        incarnation: 2, voter: NodeID(0xaa), followers: [], lost: [], index: tail.lastIndex)
      let envelope = Envelope(
        time: .now, command: .generate(), fingerprint: 0, actor: "root",
        event: .clusterRecovered(event))
      return .recovery(RecoveredLog(endingWith: envelope, after: tail, hasObjects: false))
    case .following:
      var answer = Self.answer(file.cluster)
      answer.recovery = RecoveryMark(incarnation: 2, index: 5)
      return .following(try #require(answer.recovery), answer)
    case .newCA: return .newCA(Self.certificateAuthorities[1], .finished)
    case .address: return .address
    }
  }

  /// Runs a case on the node that the files describe, and crashes it after that many steps.
  /// - Returns: whether it crashed.
  @discardableResult
  private func run(
    _ which: Case, _ settings: AgentSettings, steps: Int = .max, on host: Agent = Agent()
  )
    async throws -> Bool
  {
    let runner = ChangeRunner(
      try NodeFile.load(settings.dataDirectory) ?? Self.first, logger: quietLogger)
    var taken = 0
    try await runner.run(
      try change(which, of: runner.file, settings), settings, on: host,
      afterStep: {
        taken += 1
        return taken < steps
      })
    return taken == steps
  }

  /// Does what `Daemon` does before the node serves.
  private func restart(_ settings: AgentSettings) async throws {
    try InitialNodeFiles.settle(settings.dataDirectory)
    guard let file = try NodeFile.load(settings.dataDirectory) else { return }
    let runner = ChangeRunner(file, logger: quietLogger)
    while let change = try NodeChange.interrupted(runner.file, settings) {
      try await runner.run(change, settings, on: Agent())
    }
  }

  private func picture(_ settings: AgentSettings) throws -> Snapshot {
    var picture = try Snapshot(settings.dataDirectory, known: Self.ids)
    picture.files = picture.files.map { String($0.dropFirst(settings.dataDirectory.path.count)) }
    return picture
  }

  /// Returns whether the first cluster's events are in the node's log or in its archive.
  private func hasFirstEvents(_ directory: DataDirectory) -> Bool {
    let archived =
      (try? FileManager.default.contentsOfDirectory(atPath: directory.retiredData)) ?? []
    return ([directory.log] + archived.map { "\(directory.retiredData)/\($0)" }).contains {
      logPath in
      guard let log = try? EventLog.open(directory: logPath, mode: .readOnly) else { return false }
      defer { log.close() }
      return log.identity.cluster == 0xa && log.lastIndex > 0
    }
  }

  @Test(
    "After a crash at any step the node can start, has its events, and ends as without the crash",
    arguments: Case.allCases)
  func crash(_ which: Case) async throws {
    var expected: Snapshot?
    try await withDataDirectory { settings in
      try await prepare(which, settings)
      let before = try picture(settings)
      try await run(which, settings)
      expected = try picture(settings)
      #expect(expected != before)
    }
    var steps = 0
    var hasCrashed = true
    while hasCrashed {
      steps += 1
      try await withDataDirectory { settings in
        try await prepare(which, settings)
        hasCrashed = try await run(which, settings, steps: steps)
        try await restart(settings)
        // Without an intent, peers repeat their notice, or the operator the command.
        if try picture(settings) != expected, !which.hasIntent { try await run(which, settings) }
        #expect(try picture(settings) == expected, "after \(steps) steps")
        #expect(hasFirstEvents(settings.dataDirectory), "after \(steps) steps")
      }
    }
    #expect(steps > 1)
  }

  /// Crashes a case after each step, on a node with an automatic backup.
  /// - Returns: how many copies of that backup each run has left.
  private func backupsLeft(by which: Case, losing lost: String?) async throws -> Set<Int> {
    var counts: Set<Int> = []
    var steps = 0
    var hasCrashed = true
    while hasCrashed {
      steps += 1
      try await withDataDirectory { settings in
        let directory = settings.dataDirectory
        try await prepare(which, settings)
        try directory.write([1], to: directory.localBackups + "/last.backup")
        if let lost { try FileManager.default.removeItem(atPath: "\(directory.path)/\(lost)") }
        hasCrashed = try await run(which, settings, steps: steps)
        try await restart(settings)
        guard which.hasIntent || !hasCrashed else { return }
        #expect(!directory.exists(directory.localBackups), "after \(steps) steps")
        let files = try FileManager.default.subpathsOfDirectory(atPath: directory.path)
        counts.insert(files.count { $0.hasSuffix("/last.backup") })
      }
    }
    return counts
  }

  @Test("The automatic backups are archived with the CA, and are otherwise deleted with its key")
  func automaticBackups() async throws {
    for lost in [nil, "log", "kubernetes/ca.key"] {
      #expect(try await backupsLeft(by: .leave, losing: lost) == [1], "\(lost ?? "nothing") lost")
    }
    #expect(try await backupsLeft(by: .joinAsWorker, losing: nil) == [1])
    #expect(try await backupsLeft(by: .demotion, losing: nil) == [0])
  }

  @Test("The automatic backups also reach an archive on another disk")
  func archiveOnAnotherDisk() async throws {
    let disk = "/dev/shm/muster-archive-\(UUID())"
    try FileManager.default.createDirectory(atPath: disk, withIntermediateDirectories: false)
    defer { try? FileManager.default.removeItem(atPath: disk) }
    try await withDataDirectory { settings in
      let directory = settings.dataDirectory
      try await prepare(.leave, settings)
      try FileManager.default.createSymbolicLink(
        atPath: directory.retiredData, withDestinationPath: disk)
      try directory.write([1], to: directory.localBackups + "/last.backup")
      try await run(.leave, settings)
      let files = try FileManager.default.subpathsOfDirectory(atPath: disk)
      #expect(files.contains { $0.hasSuffix("/automatic-backups/last.backup") })
    }
  }

  @Test("A repeated leave begins its datastore above the revision that the first run noted")
  func notedRevision() async throws {
    try await withDataDirectory { settings in
      let directory = settings.dataDirectory
      let noted = UInt64(1) << 61
      try await prepare(.leave, settings)
      try directory.write([], to: directory.datastoreMark)
      var intent = LeaveIntent(cluster: Self.first.cluster, departed: true)
      intent.revision = noted
      try intent.save(directory)
      try await restart(settings)
      #expect(StoredObjects.revision(in: directory) > noted)
    }
  }

  @Test("A promise that is given during another change stays in node.json")
  func promiseStays() async throws {
    try await withDataDirectory { settings in
      try await prepare(.demotion, settings)
      let runner = ChangeRunner(Self.first, logger: quietLogger)
      let host = Agent {
        if case .stopNode = $0 { try await runner.run(.promise(5, current: 1), settings) }
      }
      try await runner.run(try change(.demotion, of: runner.file, settings), settings, on: host)
      let file = try #require(try NodeFile.load(settings.dataDirectory))
      #expect(file.role == .worker && file.promisedIncarnation == 5)
      await #expect(throws: Failure.self) {
        try await runner.run(.promise(5, current: 1), settings)
      }
    }
  }

  @Test(
    "A role that does not start ends the process, unless an intent has the change tried again",
    arguments: [Case.join, .leave, .promotion, .demotion, .recovery, .following])
  func failedStart(_ which: Case) async throws {
    try await withDataDirectory { settings in
      try await prepare(which, settings)
      let host = Agent { if case .startNode = $0 { throw Failure("the port is taken") } }
      await #expect(throws: Failure.self) { try await run(which, settings, on: host) }
      #expect(host.ended.value == (which.hasIntent ? nil : "the port is taken"))
      #expect(try picture(settings).files.contains { $0 != "/worker.json" } == which.hasIntent)
    }
  }

  @Test("A failed preparation changes nothing, and the node runs again")
  func failedPreparation() async throws {
    try await withDataDirectory { settings in
      try await prepare(.recovery, settings)
      let before = try picture(settings)
      let starts = Shared(0)
      let host = Agent { if case .startNode = $0 { starts.withLock { $0 += 1 } } }
      // The log does not end with this state.
      let envelope = Envelope(
        time: .now, command: .generate(), fingerprint: 0, actor: "root",
        event: .tokenRevoked(.init(id: TokenID(1))))
      let change = NodeChange.recovery(
        RecoveredLog(endingWith: envelope, after: Cluster(), hasObjects: false))
      await #expect(throws: Failure.self) {
        try await ChangeRunner(Self.first).run(change, settings, on: host)
      }
      #expect(try picture(settings) == before && starts.value == 1 && host.ended.value == nil)
    }
  }

  @Test("One change runs at a time; a second one of an awaited kind follows the first")
  func lock() async throws {
    let changed = VersionSignal()
    let lock = ChangeLock(raising: changed)
    try lock.begin(.caRotation)
    #expect(throws: Failure.self) { try lock.begin(.leave) }
    await #expect(throws: Failure.self) { try await lock.begin(.leave, after: .departure) }
    async let second: Void = lock.begin(.caRotation, after: .caRotation)
    while !changed.hasWaiters { await Task.yield() }
    lock.end()
    try await second
    #expect(lock.current == .caRotation)
  }
}
