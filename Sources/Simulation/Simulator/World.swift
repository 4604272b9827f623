// A simulated cluster.
//
// A world runs real replicas on simulated machines, in one thread, with its own clock and seeded
// random numbers. Everything that happens is an occurrence in one queue, ordered by time and then
// by scheduling order, and nothing iterates over a hash table. So a seed always gives the same run,
// in debug and release builds, and a failure can be replayed by its seed.
//
// The invariants are checked after each occurrence (`Invariants`). The first violation ends the
// run.

import Membership
import Raft
import Replication

/// Replicas, their machines and their network, created from one seed.
package final class World {
  /// The options that define this world.
  package let options: WorldOptions
  /// Nanoseconds since the world started.
  package internal(set) var now: UInt64 = 0
  /// All nodes in the order of their creation. None is ever removed.
  package internal(set) var nodes: [SimulatedNode] = []
  /// The first violation, after which nothing happens any more.
  package internal(set) var violation: Violation?
  /// Counts of what has happened so far.
  package internal(set) var statistics = Statistics()
  /// A hash of everything that has happened, in order.
  package private(set) var fingerprint: UInt64 = 0xcbf2_9ce4_8422_2325
  /// Receives each line of the trace.
  package var trace: ((String) -> Void)?

  var queue = EventQueue<Occurrence>()
  var indexes: [NodeID: Int] = [:]
  var network = SimulatedNetwork()
  var invariants = Invariants()
  var liveObservations = LiveObservations()
  /// Whether `liveObservations` are collected for `checkPast`. They grow with each second.
  var checksPast = true
  package var workload: Workload
  /// The nodes' datastores; nil in a world without objects.
  var objects: DatastoreWorld?
  var backup: Disasters.BackupContent?
  var faultsPauseUntil: UInt64 = 0
  /// Whether other faults and new changes of the membership wait.
  var faultsPause: Bool { now < faultsPauseUntil }
  var faultDice: SplitMix64
  var networkDice: SplitMix64
  /// Whether no frame is lost, corrupted or late. Those faults go on after all others have ended.
  var isNetworkCalm = false
  /// Whether there are still faults and new requests.
  package internal(set) var injectsFaults = true

  enum Occurrence {
    /// Ignored if the node has crashed or started since.
    case local(LocalOccurrence, at: Int, boot: Int)
    indirect case arrival(Int, FrameInFlight)
    case start(Int)
    /// A departed node is switched off.
    case stop(Int)
    case fault(FaultKind)
    case restoreLinks([(Int, Int)])
    case newRequest
    case attempt(Int)
    case workerContact
  }

  enum LocalOccurrence {
    /// The node's deadline is due.
    case wake
    /// The node handles its queued inputs.
    case run
    case linkClosed(peer: NodeID)
    case diskDone, diskRetry, syncedLate, crash
    /// In a world without objects: the node's datastore has followed the roles.
    case datastoreFollows
  }

  /// Creates a world with one node, which has just formed a cluster and is about to start.
  package init(_ options: WorldOptions, trace: ((String) -> Void)? = nil) {
    self.options = options
    self.trace = trace
    workload = Workload(dice: SplitMix64(seed: options.seed, stream: 2))
    faultDice = SplitMix64(seed: options.seed, stream: 3)
    networkDice = SplitMix64(seed: options.seed, stream: 4)
    statistics.seeds = 1
    prepareObjects()
    form()
    if options.requestInterval > 0 {
      schedule(.newRequest, after: options.requestInterval)
      schedule(.workerContact, after: second)
    }
    for kind in FaultKind.allCases { scheduleFault(kind) }
  }

  // MARK: Time

  func schedule(_ occurrence: Occurrence, after delay: UInt64) {
    queue.push(occurrence, at: now + delay)
  }

  func schedule(_ occurrence: LocalOccurrence, at node: SimulatedNode, after delay: UInt64) {
    schedule(.local(occurrence, at: node.index, boot: node.boot), after: delay)
  }

  /// Runs until the condition is true, an invariant is broken, or the limit is reached.
  /// - Parameters:
  ///   - limit: The simulated time to run at most, in nanoseconds.
  ///   - condition: Checked after every occurrence.
  /// - Returns: Whether the condition became true.
  @discardableResult
  package func run(for limit: UInt64, until condition: (World) -> Bool = { _ in false }) -> Bool {
    let end = now + limit
    while violation == nil {
      if condition(self) { return true }
      guard min(queue.nextTime ?? .max, objects?.events.nextTime ?? .max) <= end else { break }
      step()
    }
    if violation == nil { now = max(now, end) }
    objects?.now = now
    return violation == nil && condition(self)
  }

  func step() {
    defer {
      if violation == nil, let text = objects?.violation { violation = Violation(.objects, text) }
    }
    if let objects, objects.events.nextTime ?? .max < queue.nextTime ?? .max,
      let (time, action) = objects.events.pop()
    {
      now = time
      objects.now = time
      statistics.events += 1
      action()
      return addToFingerprint(11, objects.history.newestIndex, objects.history.newestRevision, 0)
    }
    guard let (time, occurrence) = queue.pop() else { return }
    now = time
    objects?.now = time
    statistics.events += 1
    do throws(Violation) {
      try handle(occurrence)
    } catch {
      violation = error
      writeTrace("broken: \(error)")
    }
    statistics.simulated = now
  }

  private func handle(_ occurrence: Occurrence) throws(Violation) {
    switch occurrence {
    case .local(let local, let index, let boot):
      if nodes[index].boot == boot { try handle(local, at: nodes[index]) }
    case .arrival(let index, let packet): try arrive(packet, at: nodes[index])
    case .start(let index): try start(nodes[index])
    case .stop(let index):
      if !truth.isControlPlaneMember(nodes[index].id) { try switchOff(nodes[index]) }
    case .fault(let kind): try inject(kind)
    case .restoreLinks(let cuts):
      guard injectsFaults else { return }
      for (from, to) in cuts { network.restore(from, to) }
    case .newRequest: newRequest()
    case .attempt(let number): attempt(number)
    case .workerContact: reportWorkerContacts()
    }
  }

  private func handle(_ occurrence: LocalOccurrence, at node: SimulatedNode) throws(Violation) {
    switch occurrence {
    case .wake: try wake(node)
    case .run:
      node.host.runDue = false
      try run(node)
    case .linkClosed(let peer):
      post(.linkClosed(peer), to: node)
      objects?.input(.linkClosed(peer.rawValue), to: node.index)
    case .diskDone: try diskDone(node)
    case .diskRetry: diskRetry(node)
    case .syncedLate: syncLate(node)
    case .crash:
      guard injectsFaults, !faultsPause else { return }
      statistics.faults[FaultKind.crash.rawValue] += 1
      try crashForAWhile(node)
    case .datastoreFollows: reportDatastore(node)
    }
  }

  // MARK: Trace

  /// Adds an occurrence to the fingerprint, and to the trace if there is one.
  func note(_ what: UInt64, _ a: UInt64, _ b: UInt64, _ c: UInt64, _ line: () -> String) {
    addToFingerprint(what, a, b, c)
    if trace != nil { writeTrace(line()) }
  }

  private func addToFingerprint(_ what: UInt64, _ a: UInt64, _ b: UInt64, _ c: UInt64) {
    for word in [now, what, a, b, c] { fingerprint = (fingerprint ^ word) &* 0x100_0000_01b3 }
  }

  func writeTrace(_ line: String) {
    guard let trace else { return }
    let micro = now / microsecond
    let digits = String(micro % 1_000_000)
    let fraction = String(repeating: "0", count: 6 - digits.utf8.count) + digits
    trace("\(micro / 1_000_000).\(fraction) \(line)")
  }
}
