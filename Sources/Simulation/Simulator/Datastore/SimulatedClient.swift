// A client of one simulated node. It does one thing after another.

import Datastore
import Raft
import Replication

final class SimulatedClient {
  typealias KeyOperation = TimedOperation<KeyModel.Action, KeyModel.Answer>
  /// What became of a written value.
  enum Outcome: Equatable {
    case unknown, refused
    case done(Revision)
  }

  let number: Int
  private unowned let world: DatastoreWorld
  /// The operations on each key, which all clients share.
  private(set) var operations: [Key: [KeyOperation]] = [:]
  private(set) var outcomes: [Int: Outcome] = [:]
  /// The value and revision that each key had when this client last saw it.
  private var known: [Key: (value: Int, revision: Revision)] = [:]
  private var written = 0

  private var lease: LeaseID { LeaseID(number + 1) }
  private var hasLease = false
  /// Until when the lease must not end.
  private var leaseEnd: UInt64 = 0
  static let leaseSeconds: UInt64 = 1

  init(number: Int, world: DatastoreWorld) {
    self.number = number
    self.world = world
    actLater()
  }

  private func actLater() {
    let pause = (world.world == nil ? 200 : 800) * millisecond
    world.after(world.dice.time(upTo: pause)) { [unowned self] in act() }
  }

  private func act() {
    guard world.faultsGoOn else { return }
    guard world.nodes[number].replica != nil else { return actLater() }
    let key = Array("key\(world.dice.below(3))".utf8)
    switch world.dice.below(100) {
    case ..<40: change(key)
    case ..<65: read(key)
    case ..<68: readOldRevision()
    case ..<72: compact()
    case ..<76: writeMany()
    default: useLease()
    }
  }

  /// Forgets its operations, whose effects a recovery or a restore may have taken back.
  func forgetOperations() {
    operations = [:]
    outcomes = [:]
    leaseEnd = 0
  }

  /// Records that the datastore begins with these objects.
  func assume(_ values: [Record]) {
    for record in values {
      guard let value = Int(Array(record.value).text) else { continue }
      operations[record.key] = [KeyOperation(.create(value), .done, from: 0, to: 0)]
    }
  }

  // MARK: Keys

  private func newValue() -> Int {
    written += 1
    outcomes[written * 1000 + number] = .unknown
    return written * 1000 + number
  }

  private func change(_ key: Key) {
    let known = known[key]
    let value = newValue()
    var operation = ProtobufWriter()
    let action: KeyModel.Action
    if let known, world.dice.chance(percent: 25) {
      action = .delete(known.value)
      operation.addMessage(3) { $0.add(1, key.span) }
    } else {
      action = known.map { .update(from: $0.value, to: value) } ?? .create(value)
      operation.addMessage(2) {
        $0.add(1, key.span)
        $0.add(2, "\(value)")
      }
    }
    var request = ProtobufWriter()
    request.addMessage(1) {
      $0.add(2, 2 as UInt64)
      $0.add(3, key.span)
      $0.add(6, known?.revision ?? 0)
    }
    request.addMessage(2, encoded: operation.bytes[...])
    request.addMessage(3) { $0.addMessage(1) { $0.add(1, key.span) } }
    let start = world.now
    let newest = world.history.acknowledged
    world.submit(.transaction, request, to: number) { [unowned self] answer in
      var found: KeyModel.Answer?
      switch answer {
      case .result(.operation(.transaction(true, _)), let revision):
        found = .done
        if revision <= newest { world.fail("revision \(revision) follows \(newest)") }
        world.history.acknowledged = max(world.history.acknowledged, revision)
        if case .delete = action {
          self.known[key] = nil
          outcomes[value] = .refused
        } else {
          self.known[key] = (value, revision)
          outcomes[value] = .done(revision)
        }
      case .result(.operation(.transaction(false, let results)), _):
        guard case .range(let records, _) = results.first else { return world.fail("no record") }
        outcomes[value] = .refused
        found = .found(see(key, records.first))
      case .timedOut, nil: self.known[key] = nil
      default: world.fail("the answer to a transaction is \(String(describing: answer))")
      }
      operations[key, default: []].append(KeyOperation(action, found, from: start, to: world.now))
      actLater()
    }
  }

  private func see(_ key: Key, _ record: Record?) -> Int? {
    let value = record.flatMap { Int(Array($0.value).text) }
    known[key] = record.flatMap { record in value.map { ($0, record.id.revision) } }
    return value
  }

  private func read(_ key: Key) {
    let start = world.now
    let newest = world.history.acknowledged
    world.confirm(number) { [unowned self] isCurrent in
      defer { actLater() }
      guard isCurrent, let store = world.nodes[number].replica?.store else { return }
      if world.nodes[number].isOdd { return world.fail("\(number + 1) serves other objects") }
      if store.revision < newest {
        world.fail(
          "\(number + 1) reads at revision \(store.revision), but \(newest) is acknowledged")
      }
      world.history.acknowledged = max(world.history.acknowledged, store.revision)
      var record: Record?
      do {
        _ = try store.range(RangeRequest(keys: KeyRange(key))) { fields, key, value in
          record = Record(fields: fields, key: key.array, value: value.array[...])
        }
      } catch { world.fail("\(number + 1) cannot read: \(error)") }
      operations[key, default: []].append(
        KeyOperation(.read, .found(see(key, record)), from: start, to: world.now))
    }
  }

  private func readOldRevision() {
    defer { actLater() }
    guard let store = world.nodes[number].replica?.store, !world.nodes[number].isOdd else { return }
    let oldest = max(1, store.compacted)
    do {
      try world.compareValues(
        of: store, at: oldest + world.dice.below(store.revision - oldest + 1))
    } catch { world.fail("\(number + 1) cannot read an old revision: \(error)") }
  }

  private func compact() {
    let newest = world.history.newestRevision
    var request = ProtobufWriter()
    request.add(1, newest - min(newest, world.dice.below(30)))
    world.submit(.compact, request, to: number) { [unowned self] _ in actLater() }
  }

  /// Submits many requests at once. They take effect in this order.
  private func writeMany() {
    let count =
      2 + world.dice.below(world.dice.chance(percent: world.world == nil ? 10 : 2) ? 700 : 30)
    var waiting = count
    var lastRevision: Revision = 0
    let sharesEntries = world.dice.chance(percent: 70)
    for _ in 0..<count {
      let value = newValue()
      var request = ProtobufWriter()
      request.add(1, "many\(world.dice.below(10))")
      request.add(2, "\(value)")
      world.submit(.put, request, to: number, waits: sharesEntries) { [unowned self] answer in
        if case .result(.operation(.put), let revision) = answer {
          outcomes[value] = .done(revision)
          world.history.acknowledged = max(world.history.acknowledged, revision)
          if revision <= lastRevision { world.fail("\(value) overtakes another request") }
          lastRevision = revision
        }
        waiting -= 1
        if waiting == 0 { actLater() }
      }
    }
  }

  // MARK: Leases

  private func useLease() {
    guard hasLease else { return grantLease() }
    switch world.dice.below(10) {
    case ..<3:
      var request = ProtobufWriter()
      request.add(1, "leased\(world.dice.below(3))")
      request.add(3, lease)
      world.submit(.put, request, to: number) { [unowned self] _ in actLater() }
    case ..<6:
      let end = world.now + Self.leaseSeconds * second
      submitLease(.renewLease) { [unowned self] isDone in
        if isDone { leaseEnd = max(leaseEnd, end) }
      }
    case ..<8:
      hasLease = false
      leaseEnd = 0
      // The same id may get a new lease at once.
      let grantsAgain = world.dice.chance(percent: 50)
      submitLease(.revokeLease, isLast: !grantsAgain) { _ in }
      if grantsAgain { grantLease() }
    default:
      hasLease = false
      actLater()
    }
  }

  private func grantLease() {
    let end = world.now + Self.leaseSeconds * second
    submitLease(.grantLease) { [unowned self] isDone in
      hasLease = true
      if isDone { leaseEnd = end }
    }
  }

  private func submitLease(
    _ kind: RequestKind, isLast: Bool = true, _ answered: @escaping (Bool) -> Void
  ) {
    var request = ProtobufWriter()
    if kind == .grantLease { request.add(1, Self.leaseSeconds) }
    request.add(kind == .grantLease ? 2 : 1, lease)
    world.submit(kind, request, to: number) { [unowned self] answer in
      if case .result(.lease, _) = answer { answered(true) } else { answered(false) }
      if isLast { actLater() }
    }
  }

  /// Checks that the lease has not ended early.
  func checkLease(in store: Store) {
    guard store.leases[lease] == nil, leaseEnd > 0 else { return }
    if world.now < leaseEnd {
      world.fail("lease \(lease) ended \((leaseEnd - world.now) / millisecond) ms early")
    }
    leaseEnd = 0
  }
}
