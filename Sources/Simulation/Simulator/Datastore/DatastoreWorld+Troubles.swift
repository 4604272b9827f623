// Datastores that are slow, hang, fail or stand still, while their membership may go on.

import Raft
import Replication

/// What can be wrong with a datastore whose files are intact.
enum DatastoreTrouble: CaseIterable {
  /// Each sync takes seconds.
  case slowSyncs
  /// No sync returns.
  case hangingSyncs
  /// The next sync fails, which ends the datastore until its agent starts again.
  case failingSyncs
  /// Its event loop stands still.
  case pause
}

extension DatastoreWorld {
  /// The most that a sync takes with the trouble `slowSyncs`.
  static let longestSlowSync: UInt64 = 4 * second

  func has(_ trouble: DatastoreTrouble, _ place: Int) -> Bool {
    nodes[place].trouble.map { $0.kind == trouble && now < $0.end } ?? false
  }

  /// Whether a node's datastore, or its whole process, stands still.
  func isPaused(_ place: Int) -> Bool {
    has(.pause, place) || now < world?.nodes[place].host.pausedUntil ?? 0
  }

  /// Whether a node has no trouble, and has got over the last one.
  func isUntroubled(_ place: Int) -> Bool {
    now >= nodes[place].trouble?.end ?? 0 && !nodes[place].hasEnded && !isPaused(place)
      && nodes[place].held.isEmpty && now >= world?.nodes[place].diskHangsUntil ?? 0
  }

  /// Whether what reaches a node has to wait.
  func mustHold(_ place: Int) -> Bool { isPaused(place) || !nodes[place].held.isEmpty }

  /// Runs an action once the node's pause is over, after those that were held before.
  func hold(_ place: Int, _ action: @escaping () -> Void) {
    nodes[place].held.append(action)
    if nodes[place].held.count == 1 { resumeLater(place, starts: nodes[place].starts) }
  }

  private func resumeLater(_ place: Int, starts: Int) {
    after(20 * millisecond) { [unowned self] in
      guard nodes[place].starts == starts, !nodes[place].held.isEmpty else { return }
      guard !isPaused(place) else { return resumeLater(place, starts: starts) }
      for action in exchange(&nodes[place].held, with: []) {
        if nodes[place].starts == starts, nodes[place].replica != nil { action() }
      }
    }
  }

  /// Runs an action once a sync has returned, unless it fails.
  func sync(_ place: Int, then finish: @escaping () -> Void) {
    func complete() {
      if has(.hangingSyncs, place) { return after(100 * millisecond, on: place, complete) }
      if has(.failingSyncs, place) { end(place) } else { finish() }
    }
    let usual = dice.time(upTo: now < nodes[place].slowUntil ? 500 * millisecond : 3 * millisecond)
    let time = has(.slowSyncs, place) ? dice.between(2 * second, Self.longestSlowSync) : usual
    after(time + (world?.nodes[place].lastingSyncTime ?? 0), on: place, complete)
  }

  /// Ends a datastore. Its agent goes on, and keeps its links.
  func end(_ place: Int) {
    count("ended")
    report(.ended, of: place)
    crash(place, closesLinks: false)
    nodes[place].hasEnded = true
  }
}

extension World {
  /// Gives a node's datastore a trouble until a time.
  /// - Parameter isShared: Whether a slow or hanging disk is the membership's, too.
  func trouble(
    _ node: SimulatedNode, with kind: DatastoreTrouble, until end: UInt64, isShared: Bool
  ) {
    writeTrace("fault: \(kind) at \(node.name)\(isShared ? ", on its only disk" : "")")
    objects?.count("troubles")
    objects?.nodes[node.index].trouble = (kind, end)
    if isShared, kind == .slowSyncs { node.diskSlowUntil = end }
    if isShared, kind == .hangingSyncs { node.diskHangsUntil = end }
  }

  /// Ends all troubles, and restarts the agents whose datastores have ended.
  func endTroubles() {
    guard let objects else { return }
    for node in nodes {
      objects.nodes[node.index].trouble = nil
      node.diskHangsUntil = 0
      restartIfDatastoreEnded(node)
    }
  }

  func restartIfDatastoreEnded(_ node: SimulatedNode) {
    guard node.isUp, objects?.nodes[node.index].hasEnded == true else { return }
    kill(node)
    restart(node)
  }
}
