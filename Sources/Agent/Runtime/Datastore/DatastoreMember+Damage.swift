// What a node does if files of its datastore are damaged or missing. If other nodes have the
// objects, it sets the files aside and fetches everything again; until then it has no vote.
// Otherwise it changes nothing, and its datastore does not start.

import Basics
import Datastore
import DatastoreServer
import FoundationEssentials
import Lifecycle
import Logging
import Membership
import NIOCore
import NIOPosix
package import NodeKit
import Platform
package import Projections
import Replication
import Synchronization

extension DatastoreMember {
  /// The content of `datastoreDoubt` while this node lacks objects that it had.
  static let lostObjects = Array("lost".utf8)

  /// The word in the name of a directory with objects that differed from those of a majority.
  static let diverged = "diverged"

  /// Examines the files in another process.
  /// - Parameter isWhole: Whether to verify all records, and not only that they can be read.
  /// - Returns: what is damaged or missing; nil if nothing is.
  static func examine(_ context: NodeContext, isWhole: Bool) -> EventLoopFuture<String?> {
    NIOThreadPool.singleton.runIfActive(eventLoop: context.datastoreLoop) {
      try LogExamination.datastoreDamage(of: context.directory, isWhole: isWhole)
    }
  }

  /// Starts the datastore with what an examination found.
  /// - Parameter cause: What the directory for files that are set aside says about them.
  func start(after examination: EventLoopFuture<String?>, cause: String = "damaged") {
    examination.whenComplete { [self] result in
      let known = membership.withLock { ($0.coordinator.founding, $0.coordinator.roles) }
      guard let founding = known.0, let roles = known.1, !state.value.isStopped else { return }
      do {
        if let damage = try result.get() {
          guard roles.includesOthers(than: context.file.nodeID) else { return refuse(damage) }
          try setAside(damage, cause: cause)
        }
        start(founding)
      } catch {
        failToStart(error)
      }
    }
  }

  /// Tries again after a while: the disk may be full, for example.
  func failToStart(_ error: any Error) {
    fail("\(error)", "It tries again every ten seconds")
    loop.scheduleTask(in: .seconds(10)) { [self] in
      start(after: Self.examine(context, isWhole: false))
    }
  }

  /// The running datastore ended. If its files are damaged, or its objects differ from those of a
  /// majority, it starts again without them.
  func recover(from failure: String, isOutvoted: Bool) {
    let closed = state.value.node?.close() ?? loop.makeSucceededVoidFuture()
    state.value.node = nil
    membership.withLock { $0.lastProgress = nil }
    membership.withLock { $0.driver }?
      .post(.datastore(DatastoreProgress(rolesIndex: 0, caughtUp: nil, condition: .unfit)))
    if isOutvoted { return start(after: closed.map { failure }, cause: Self.diverged) }
    let examination = closed.flatMap { [context] in Self.examine(context, isWhole: true) }
    examination.whenComplete { [self] result in
      if case .success(_?) = result { start(after: examination) } else { fail(failure) }
    }
  }

  private func setAside(_ damage: String, cause: String) throws {
    let directory = context.directory
    // First, so that this node has no vote after a crash between the steps.
    try directory.write(Self.lostObjects, to: directory.datastoreDoubt)
    let kept = try archiveFiles(cause)
    context.logger.warning(
      """
      this node lost objects of Kubernetes, and fetches them from the other nodes: \(damage)\
      \(kept.map { ". What was there is in \($0)" } ?? "")
      """)
  }

  private func archiveFiles(_ cause: String = "damaged") throws(Failure) -> String? {
    try context.directory.retire(
      context.directory.datastore, as: "datastore-\(cause)-\(Timestamp.now.compact)")
  }

  private func refuse(_ damage: String) {
    state.value.isDamaged = true
    fail(
      "its files are damaged or missing: \(damage)",
      "No other node has the objects, so nothing was changed. See: muster datastore status")
  }

  /// Sets damaged files aside that no other node can replace. The datastore then refuses clients
  /// until an operator has loaded objects.
  package func replaceDamagedFiles() async throws {
    try await loop.submit { [self] in
      guard state.value.isDamaged, let founding = membership.withLock({ $0.coordinator.founding }),
        let node = context.file.nodeID
      else { throw Failure("the files of this node's datastore are not damaged") }
      _ = try archiveFiles()
      // Not in place: the datastore's directory may be a mount point.
      let path = context.directory.path + "/datastore.new"
      try context.directory.removeTree(path)
      try StoredDatastore.create(
        in: path, for: node.rawValue, founding: founding.index, from: nil,
        at: .now)
      try context.directory.move(path, to: context.directory.datastore)
      state.value.isDamaged = false
      start(founding)
    }.get()
  }

  /// Returns what `muster recover` needs to know of this node; nil before its datastore starts.
  package func part() async -> DatastorePart? {
    let answer = await TimeLimit.run(.seconds(5)) { [self] () -> DatastorePart? in
      let part = loop.submit { [self] in
        state.value.failure != nil ? .broken : state.value.node?.withReplica { $0.part }
      }
      do { return try await part.get() } catch { return .broken }
    }
    return answer ?? .broken
  }

  /// Returns how far this node's objects reach, also while its datastore waits for a leader; nil if
  /// it has none that can be read.
  package func storedEnd() async -> (log: NodeInventory.LogEnd, revision: UInt64)? {
    // On the datastore's loop, so that it does not open its files meanwhile.
    let end = firstExamination.flatMapThrowing { [self] damage -> (NodeInventory.LogEnd, UInt64)? in
      let path = context.directory.datastore
      var revision: UInt64?
      if let node = state.value.node {
        revision = node.condition.isLoading ? nil : node.condition.revision
      } else if damage == nil, state.value.failure == nil,
        let store = try StoredDatastore.open(path, in: context.directory, orElse: "")?.store
      {
        revision = store.isLoading ? nil : store.revision
      }
      let log = try RequestLog(directory: path, isReadOnly: true)
      guard let revision, log.lastIndex > 0 else { return nil }
      return (.init(term: log.term(at: log.lastIndex) ?? 0, index: log.lastIndex), revision)
    }
    // After a failure, the end is unknown.
    return (try? await end.get()) ?? nil
  }

  /// The newest directory with objects that a majority outvoted; nil if the operator removed all.
  package var outvotedObjects: String? {
    let archive = context.directory.retiredData
    // The directory is missing until something is archived.
    let names = (try? FileManager.default.contentsOfDirectory(atPath: archive)) ?? []
    return names.filter { $0.hasPrefix("datastore-\(Self.diverged)-") }.max().map {
      "\(archive)/\($0)"
    }
  }

  /// A file that was moved, deleted or replaced while the datastore runs.
  package var misplacedFile: String? {
    // This fails only if the event loop has shut down.
    get async { try? await loop.submit { self.state.value.node?.misplacedFile }.get() }
  }

  /// What is wrong with the datastore's disk; nil if nothing is.
  package var diskProblem: DatastoreAnswer.DiskProblem? {
    get async {
      // This fails only if the event loop has shut down.
      let problem = try? await loop.submit { () -> DatastoreAnswer.DiskProblem? in
        guard let node = self.state.value.node else {
          return self.state.value.isDamaged ? .damaged : nil
        }
        let isFull = node.isDiskFull && node.misplacedFile == nil
        return node.hasLostObjects ? .lostObjects : isFull ? .full : nil
      }.get()
      return problem ?? nil
    }
  }
}

extension DatastoreRoles {
  fileprivate func includesOthers(than node: NodeID?) -> Bool {
    (voters + learners).contains { $0 != node?.rawValue }
  }
}
