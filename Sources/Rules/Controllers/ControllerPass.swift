package import Basics
package import Membership
package import Projections

/// One look of a controller at the cluster: what it reads, and what it wants.
package struct ControllerPass {
  package let situation: Situation
  private let replies: [ErrandKey: ErrandReply<any Sendable>]
  private let attempts: [String: Attempts]

  package private(set) var changes: [PlannedChange] = []
  /// Problems that the controller sees. Failed changes need none: they get theirs by themselves.
  package var alerts: [Alert] = []
  private(set) var queries: Set<AnyObjectQuery> = []
  private(set) var prefetchedQueries: Set<AnyObjectQuery> = []
  private(set) var errands: Set<ErrandKey> = []
  /// Whether all that the controller asked for was known.
  package private(set) var isComplete = true
  private(set) var wakeTime: Instant?

  init(
    _ situation: Situation, replies: [ErrandKey: ErrandReply<any Sendable>],
    attempts: [String: Attempts]
  ) {
    self.situation = situation
    self.replies = replies
    self.attempts = attempts
  }

  // MARK: Reading

  package var cluster: Cluster { situation.cluster }
  package var now: Instant { situation.now }

  /// How advice begins a command of kubectl. It names a node if some member cannot run that, as an
  /// arbiter or a worker.
  package var kubectl: String {
    let servers = cluster.apiServers
    let present = servers.first {
      $0.maintenance == nil && cluster.setup.failover.outages[$0.id] == nil
    }
    guard servers.count < cluster.activeCount, let server = present ?? servers.first else {
      return "muster kubectl"
    }
    return "on \(server.name): muster kubectl"
  }

  /// Returns the objects that match a query; nil while they are not known. They are watched for as
  /// long as passes ask for them, and each change causes a new pass.
  package mutating func list<Object>(_ query: ObjectQuery<Object>) -> ObjectList<Object>? {
    let list = listIfKnown(query)
    if list == nil { isComplete = false }
    return list
  }

  /// Lists objects on which no alert depends. After a nil from `list`, the alerts of
  /// the last complete pass stay.
  package mutating func listIfKnown<Object>(_ query: ObjectQuery<Object>) -> ObjectList<Object>? {
    let list = situation.objects[query]
    if queries.insert(query.erased).inserted, let list { warnOfUnreadable(in: list) }
    return list
  }

  /// Has objects watched that a later pass will need at once. Their changes cause no pass.
  package mutating func prefetch(_ query: ObjectQuery<some APIObject>) {
    prefetchedQueries.insert(query.erased)
  }

  private mutating func warnOfUnreadable<Object>(in list: ObjectList<Object>) {
    for (name, object) in list.unreadable.sorted(by: { $0.key < $1.key }).prefix(5) {
      let namespace = object.metadata.namespace
      alerts.append(
        Alert(
          "object-syntax", of: name,
          text: "muster cannot read the \(Object.kind.name) \(quoted(name))",
          fix: "upgrade muster, or change it. To list it: \(kubectl) get \(Object.kind.resource)"
            + (namespace.isEmpty ? "" : " -n \(namespace)")))
    }
  }

  /// Has an errand run, and returns its reply; nil until the first attempt has ended. The reply is
  /// kept for as long as passes ask for it.
  /// - Parameters:
  ///   - interval: after this time the errand runs again, and the old reply serves meanwhile.
  ///   - earliest: replies from before this time do not count.
  package mutating func ask<Kind: Errand>(
    _ action: String, _ errand: Kind, every interval: Duration? = nil,
    since earliest: Instant = .zero
  ) -> ErrandReply<Kind.Answer>? {
    errands.insert(ErrandKey(errand))
    guard let reply = replies[ErrandKey(errand)], reply.time >= earliest else {
      change(action, .errand(errand))
      return nil
    }
    let isOld = interval.map { hasPassed(reply.time + $0) } ?? false
    if isOld || reply.failure != nil { change(action, .errand(errand)) }
    let result = reply.result.flatMap { $0 as? Kind.Answer }
    return ErrandReply(result: result, failure: reply.failure, time: reply.time)
  }

  /// Returns the IP address of a host, or its name if it has none; nil while that is not known.
  package mutating func resolve(_ host: Host) -> Host? {
    guard case .name(let name) = host else { return host }
    guard let reply = ask("resolve \(name)", HostErrand.resolve(host), every: .seconds(30)) else {
      return nil
    }
    guard case .resolved(let address) = reply.result else { return host }
    return address
  }

  /// Returns whether a time has come. If not, there is another pass then.
  package mutating func hasPassed(_ time: Instant) -> Bool {
    if now < time { wake(at: time) }
    return now >= time
  }

  /// Asks for another pass at a time, even if nothing changes until then.
  package mutating func wake(at time: Instant) { wakeTime = min(wakeTime ?? time, time) }

  // MARK: Changing

  /// Adds a change, and returns why the last attempt at it failed; nil if none has.
  /// - Parameter action: completes "Kubernetes refuses to ...", and is the same in every pass.
  @discardableResult
  package mutating func change(_ action: String, steps: [PlannedChange.Step]) -> ChangeFailure? {
    guard !steps.isEmpty else { return nil }
    let change = PlannedChange(action: action, steps: steps)
    changes.append(change)
    return attempts[change.id]?.failure
  }

  @discardableResult
  package mutating func change(_ action: String, _ step: PlannedChange.Step) -> ChangeFailure? {
    change(action, steps: [step])
  }

  /// Adds an update of an object, unless `edit` leaves it as it is.
  @discardableResult
  package mutating func update<Object: APIObject>(
    _ object: Object, to action: String, _ edit: (inout Object) -> Void
  ) -> ChangeFailure? {
    var edited = object
    edit(&edited)
    return edited == object ? nil : change(action, .write(.update(from: object), edited))
  }

  /// Adds an update of an object's status, which Kubernetes takes only in a request of its own.
  @discardableResult
  package mutating func updateStatus<Object: APIObject>(
    of object: Object, to action: String, _ edit: (inout Object) -> Void
  ) -> ChangeFailure? {
    var edited = object
    edit(&edited)
    return edited == object ? nil : change(action, .write(.updateStatus(from: object), edited))
  }

  /// Creates, updates or deletes one object of muster's. An object of that name which muster has
  /// not made is left alone.
  /// - Parameter edit: sets the fields that muster owns, in a new or the existing object.
  package mutating func keep<Object: APIObject>(
    _ type: Object.Type, named name: String, in namespace: String = "", if isWanted: Bool,
    _ edit: (inout Object) -> Void
  ) {
    guard let list = list(Object.named(name, in: namespace)) else { return }
    var new = Object.managed(name, in: namespace)
    let title = "the \(Object.kind.name) \(new.fullName)"
    if let existing = list[new.fullName] {
      guard existing.metadata.isManaged, !existing.metadata.isEnding else { return }
      if isWanted {
        update(existing, to: "update \(title)", edit)
      } else {
        change("delete \(title)", .write(.delete, existing))
      }
    } else if isWanted {
      edit(&new)
      change("create \(title)", .write(.create, new))
    }
  }
}
