import Basics
import Datastore
import FeatureKit
import Membership
import NodeKit
import Platform
import Rules

/// Brings deleted objects back. The command appends its plan and then only watches, so the undo
/// outlives it. The leader takes the steps, each of which may be repeated.
struct UndoOperation: FeatureOperation {
  /// The garbage collector has to see owners before their dependents.
  private static let pauseBetweenWrites = Duration.milliseconds(500)
  /// A controller that deletes the restored objects again usually does so at once.
  private static let pauseBeforeCheck = Duration.milliseconds(1500)

  /// What the garbage collector takes away is written again.
  private static let attempts = 3
  /// Begins the outcome of an undo whose objects were all written.
  private static let partialOutcome = "the objects are back, except"

  let agent: any NodeAccess
  let shared: ArchiveExchange
  let volumes: VolumeFinder

  /// Returns the node that has a volume's directory, if only in its trash; empty if none has.
  func node(of volume: String, annotated name: String) async throws -> String {
    let cluster = try await agent.confirmed(to: "look for volumes").cluster
    let place = cluster.setup.volumes.placements[volume]?.value.node ?? name
    guard let member = Member.named(place, in: cluster) else { return "" }
    do {
      let path = try await volumes(volume, member, false)
      return path.isEmpty ? "" : place
    } catch {
      throw Failure(
        "nothing was changed: \(place) had the volume \(volume), and does not say whether it still "
          + "has: \(error). Start that node with this release, or remove it", .unreachable)
    }
  }

  func run(_ request: UndoRequest, actor: String, _ report: ProgressHandler) async throws {
    let (node, before) = try await agent.confirmed(to: "undo")
    try Self.requireSteadyKeys(before.setup)
    try await agent.append(
      .archive(.undoBegun(request.undo)), actor: actor, reason: request.reason)
    let problem = try await agent.follow(node, while: "the leader brings the objects back", report)
    { cluster -> String? in
      let state = cluster.setup.archive
      guard let outcome = state.outcome, outcome.index > before.lastIndex,
        state.undo?.value != request.undo
      else { return nil }
      return outcome.value
    }
    // A repetition would meet the same controller.
    if problem.hasPrefix(Self.partialOutcome) { throw Failure(problem, .incomplete) }
    if !problem.isEmpty {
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
  func carryOut(_ undo: Undo, begunAt index: UInt64) async throws {
    let (node, cluster) = try await agent.confirmed(to: "undo")
    guard cluster.setup.archive.undo?.index == index else { return }
    let actor = "\(try node.actor(ofEvent: index)) (undo)"
    try Self.requireSteadyKeys(cluster.setup)
    guard !undo.keys.isEmpty else { return }
    let writing = UndoWriter(try await objects(of: undo))
    shared.undone.replace(by: [:])
    for _ in 1...Self.attempts {
      try await write(writing, of: undo, as: actor, on: node, in: cluster)
      guard try writing.lacksDependents(in: try await node.objects.confirmedSnapshot()) else {
        break
      }
    }
    let missing = try writing.missing(in: try await node.objects.confirmedSnapshot())
    guard missing.isEmpty else {
      throw Failure(
        "\(Self.partialOutcome) \(shortList(missing.map(\.description))), which were deleted "
          + "again or made anew; muster history says by whom", .refused)
    }
  }

  private func write(
    _ plan: UndoWriter, of undo: Undo, as actor: String, on node: any ControlPlaneAccess,
    in cluster: Cluster
  ) async throws {
    var writing = plan
    _ = try writing.next(in: try await node.objects.confirmedSnapshot())
    for (volume, name) in undo.volumes.sorted(by: { $0.key < $1.key }) {
      guard let member = Member.named(name, in: cluster),
        try await !volumes(volume, member, true).isEmpty
      else { throw Failure("\(name) has lost the volume \(volume) meanwhile", .refused) }
    }
    while let request = try writing.next(in: try await node.objects.confirmedSnapshot()) {
      if let revision = try await node.objects.apply(transaction: request) {
        shared.undone.withLock { $0[revision] = actor }
        writing.advance()
      }
      try await Task.sleep(for: Self.pauseBetweenWrites)
    }
    try await Task.sleep(for: Self.pauseBeforeCheck)
  }

  private func objects(of undo: Undo) async throws -> [ObjectChange] {
    let position = ArchivePosition(undo.incarnation, undo.revision)
    let reader = shared.reader.value
    guard let reader, reader.catalog.base(for: position) != nil else {
      throw Failure("the archive lacks revision \(undo.revision)", .timedOut)
    }
    let keys = undo.keys.map { ObjectKey(recorded: $0) }
    let found = try await LocalMachine.read(reader.directory, within: .seconds(600)) {
      [wanted = Set(keys)] _ in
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
