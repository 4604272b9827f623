package import AgentAPI
import Controllers
import Datastore
import History
import Hooks
package import Membership
import NIOPosix
import NodeFiles
package import NodeRuntime
import ObjectArchive
import Platform

/// Brings deleted objects back. The command appends its plan and then only watches, so the undo
/// outlives it. The leader takes the steps, each of which may be repeated.
package struct Undoing: NodeOperation {
  /// The garbage collector has to see owners before their dependents.
  private static let pauseBetweenWrites = Duration.milliseconds(500)
  /// Whoever deletes the objects again does so at once, as a rule.
  private static let pauseBeforeCheck = Duration.milliseconds(1500)

  let agent: RunningNode

  package init(_ agent: RunningNode) { self.agent = agent }

  /// Returns the node that has a volume's folder, if only in its trash; empty if none has.
  package func node(of volume: String, annotated name: String) async throws -> String {
    let cluster = try await Configuring(agent).confirmed(to: "look for volumes").cluster
    let place = cluster.setup.volumes.placements[volume]?.value.node ?? name
    guard let member = Member.named(place, in: cluster) else { return "" }
    do {
      let path = try await VolumeCalls(agent).perform(VolumeRequest(.look, volume), on: member)
      return path.isEmpty ? "" : place
    } catch {
      throw Failure(
        "nothing was changed: \(place) had the volume \(volume), and does not say whether it still "
          + "has: \(error). Start that node with this release, or remove it", .unreachable)
    }
  }

  package func run(_ request: UndoRequest, actor: String, _ report: ProgressHandler) async throws {
    let configuring = Configuring(agent)
    let (node, before) = try await configuring.confirmed(to: "undo")
    try Self.requireSteadyKeys(before.setup)
    try await configuring.append(
      .archive(.undoBegun(request.undo)), actor: actor, reason: request.reason)
    var cluster = await node.cluster()
    var notice = SlowNotice("the leader brings the objects back")
    while cluster.setup.archive.outcome?.index ?? 0 <= before.lastIndex
      || cluster.setup.archive.undo?.value == request.undo
    {
      guard !Task.isCancelled, case .controlPlane(let current) = mode, current === node else {
        throw Failure("this node stops or changes its role. The undo goes on", .timedOut)
      }
      notice.reportIfDue(report)
      await node.applied.wait(above: cluster.lastIndex, timeout: .seconds(2))
      cluster = await node.cluster()
    }
    if let problem = cluster.setup.archive.outcome?.value, !problem.isEmpty {
      throw Failure("\(problem). For a new plan, repeat the command", .refused)
    }
  }

  /// A Secret that came back under a key which is being retired would keep API servers unready.
  private static func requireSteadyKeys(_ setup: KubernetesSetup) throws {
    let changes = setup.openRollout?.plan.changes ?? []
    guard
      changes.contains(where: { $0.key.hasPrefix("secrets.") || $0.key == SettingKey.ownEncryption }
      )
        || setup.nextSecretsStage != nil
    else { return }
    throw Failure("the key for Secrets is changing. Wait for that: muster rollout", .refused)
  }

  // MARK: On the leader

  /// Takes all steps of an undo.
  /// - Throws: why it has not succeeded; with an exit code that may pass if it is worth a retry.
  package func carryOut(_ undo: Undo, begunAt index: UInt64) async throws {
    let (node, cluster) = try await Configuring(agent).confirmed(to: "undo")
    guard cluster.setup.archive.undo?.index == index else { return }
    var actor = ""
    try History(LogSource(node.log, applied: cluster.lastIndex)).walk(from: index, through: index) {
      recorded, _, _ in
      actor = "\(recorded.envelope.actor) (undo)"
      return false
    }
    try Self.requireSteadyKeys(cluster.setup)
    var writing = UndoWriting(try await objects(of: undo))
    _ = try writing.next(in: try await node.datastore.confirmedSnapshot())
    for (volume, name) in undo.volumes.sorted(by: { $0.key < $1.key }) {
      guard let member = Member.named(name, in: cluster),
        try await !VolumeCalls(agent).perform(VolumeRequest(.find, volume), on: member).isEmpty
      else { throw Failure("\(name) has lost the volume \(volume) meanwhile", .refused) }
    }
    agent.archive.undone.replace(by: [:])
    while let request = try writing.next(in: try await node.datastore.confirmedSnapshot()) {
      if let revision = try await node.datastore.apply(transaction: request) {
        agent.archive.undone.withLock { $0[revision] = actor }
        writing.advance()
      }
      try await Task.sleep(for: Self.pauseBetweenWrites)
    }
    try await Task.sleep(for: Self.pauseBeforeCheck)
    let missing = try writing.missing(in: try await node.datastore.confirmedSnapshot())
    guard missing.isEmpty else {
      throw Failure(
        "the objects are back, except \(shortList(missing.map(\.description))), which somebody has "
          + "deleted again or made anew", .refused)
    }
  }

  private func objects(of undo: Undo) async throws -> [ObjectChange] {
    let position = ArchivePosition(undo.incarnation, undo.revision)
    let reader = agent.archive.reader.value
    guard let reader, reader.catalog.base(for: position) != nil else {
      throw Failure("the archive lacks revision \(undo.revision)", .timedOut)
    }
    let keys = undo.keys.map { ObjectKey($0) }
    let found = try await NIOThreadPool.singleton.runIfActive { [wanted = Set(keys)] in
      try reader.objects(at: position, where: wanted.contains).loaded()
    }
    let objects = Dictionary(uniqueKeysWithValues: found.map { ($0.key, $0) })
    return try keys.map { key in
      guard let object = objects[key], !object.isWithheld else {
        throw Failure("the archive lacks \(key.arguments)", .refused)
      }
      return object
    }
  }
}
