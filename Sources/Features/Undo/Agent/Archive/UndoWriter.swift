// Deleted objects come back as their old bytes, so they keep UIDs, owners and status. That goes
// past the API servers, so the addresses and ports that they hand out are guarded here.

import Basics
package import Datastore
import Membership
import Platform

/// What a Service holds, and a claim or a volume refers to.
extension StoredObject {
  package var clusterIPs: [String] { message[2].texts(18).filter { $0 != "None" } }
  package var nodePorts: Set<UInt64> {
    Set(message[2].all(1).compactMap { $0.number(5) } + [message[2].number(12)].compactMap(\.self))
  }
  package var loadBalancerIPs: [String] { message[3][1].all(1).map { $0.text(1) } }
  /// The volume of a claim; empty if it has none.
  package var volumeName: String { message[2].text(3) }
  /// The UID of a volume's claim.
  package var claimUID: String { message[2][4].text(4) }
}

extension ObjectKey {
  /// What pods and operators look for, and would make anew without its content.
  package static let foundations: [String] = [
    "serviceaccounts", "configmaps", "secrets", "services", "persistentvolumeclaims",
  ]
}

/// Turns the objects of an undo into transactions. It looks at the datastore before each one, so
/// another leader can begin again.
package struct UndoWriter: Sendable {
  private static let sizeLimit = 1 << 20
  private static let portsKey = Array("/registry/ranges/servicenodeports".utf8)

  /// A Service with its addresses, a claim with its volume, or a single object.
  private var groups: [[ObjectChange]] = []
  /// For each group, the number of the wave in which it is written.
  private var waves: [Int] = []
  private var done = 0
  /// The end of the groups that the last transaction had.
  private var attempted = 0

  /// - Parameter objects: with their values, in the order of the plan.
  package init(_ objects: [ObjectChange]) {
    for object in objects {
      let follows = ["ipaddresses", "persistentvolumes"].contains(object.key.parts.resource)
      if follows, !groups.isEmpty {
        groups[groups.count - 1].append(object)
      } else {
        groups.append([object])
      }
    }
    let order = zip(Self.waves(of: groups.map { $0[0] }), groups.indices).sorted { $0 < $1 }
    groups = order.map { groups[$0.1] }
    waves = order.map(\.0)
  }

  /// The garbage collector remembers deleted owners. If it sees an object before its owner, it
  /// checks that owner, and deletes it if the owner's owner is among those. So grandchildren come
  /// in a later wave. What has data comes with its owner all the same, which would make an empty
  /// one meanwhile.
  private static func waves(of objects: [ObjectChange]) -> [Int] {
    var known: [String: (wave: Int, hasOwner: Bool)] = [:]
    var latest = 0
    return objects.map { object in
      // The owners of a Secret are encrypted, and the plan has them before it.
      guard let stored = StoredObject(object.value) else { return latest }
      let owners = stored.owners.compactMap { known[$0.uid] }
      let hasData = ObjectKey.foundations.contains(object.key.parts.resource)
      let wave = owners.map { $0.wave + ($0.hasOwner && !hasData ? 1 : 0) }.max() ?? latest
      known[stored.uid] = (wave, !owners.isEmpty)
      latest = max(latest, wave)
      return wave
    }
  }

  /// Notes that the last transaction has succeeded.
  package mutating func advance() { done = attempted }

  /// Returns the next transaction in etcd's format; nil if nothing is left.
  /// - Throws: `Failure` if what has happened since the plan stands in the way.
  package mutating func next(in store: Store) throws -> [UInt8]? {
    let open = try groups.indices.dropFirst(done).filter {
      try store[groups[$0][0].key.bytes] == nil
    }
    if done == 0, try !groups.contains(where: { try isBack($0[0], in: store) }),
      let taken = groups.indices.first(where: { !open.contains($0) })
    {
      throw Self.obstacle("\(groups[taken][0].key.arguments) was made meanwhile")
    }
    guard !open.isEmpty else { return nil }
    // All are checked before the first is written.
    _ = try transaction(for: open.flatMap { groups[$0] }, in: store)
    var batch: [ObjectChange] = []
    var size = 0
    for place in open {
      size += groups[place].reduce(0) { $0 + $1.value.count + 2 * $1.key.bytes.count }
      if size > Self.sizeLimit || waves[place] != waves[open[0]], !batch.isEmpty { break }
      batch += groups[place]
      attempted = place + 1
    }
    return try transaction(for: batch, in: store)
  }

  /// Returns the objects that are not there with their old UIDs. Those of a later wave may have
  /// been made anew by their controllers.
  package func missing(in store: Store) throws -> [ObjectKey] {
    try zip(groups, waves).flatMap { group, wave in
      try group.filter { object in
        let mayBeRemade =
          wave > 0 && !ObjectKey.foundations.contains(object.key.parts.resource)
          && StoredObject(object.value)?.hasController == true
        return try !Self.isAddress(object)
          && !(mayBeRemade ? store[object.key.bytes] != nil : isBack(object, in: store))
      }.map(\.key)
    }
  }

  /// Returns whether an object with an owner is gone, although the first of the plan is there.
  package func lacksDependents(in store: Store) throws -> Bool {
    guard let first = groups.first, try isBack(first[0], in: store) else { return false }
    return try groups.contains { group in
      try StoredObject(group[0].value)?.owners.isEmpty != true && store[group[0].key.bytes] == nil
    }
  }

  private func isBack(_ object: ObjectChange, in store: Store) throws -> Bool {
    guard let now = try store[object.key.bytes] else { return false }
    return StoredObject(now.value)?.uid == StoredObject(object.value)?.uid
  }

  /// It only has to be free. API servers make it at once for a Service that lacks it, and would
  /// delete an old one that they see before its Service.
  private static func isAddress(_ object: ObjectChange) -> Bool {
    object.key.parts.resource == "ipaddresses"
  }

  private static func obstacle(_ text: String) -> Failure { Failure(text, .refused) }

  private func transaction(for objects: [ObjectChange], in store: Store) throws -> [UInt8] {
    var writer = ProtobufWriter()
    let keys = Set(objects.map(\.key))
    for name in Set(keys.map(\.parts.namespace)).sorted() where !name.isEmpty {
      let key = ObjectKey("namespaces", named: name)
      if keys.contains(key) { continue }
      guard let now = try store[key.bytes], StoredObject(now.value)?.isEnding != true else {
        throw Self.obstacle("the namespace \(name) was deleted meanwhile")
      }
      writer.require(key.bytes, hasRevision: now.id.revision)
    }
    for object in objects {
      guard try store[object.key.bytes] == nil else {
        throw Self.obstacle("\(object.key.arguments) was given away meanwhile")
      }
      writer.require(object.key.bytes, hasRevision: 0)
      if !Self.isAddress(object) { writer.put(object.value, at: object.key.bytes) }
    }
    let services = objects.filter { $0.key.parts.resource == "services" }
    let ports = Set(services.flatMap { StoredObject($0.value)?.nodePorts ?? [] })
    if !ports.isEmpty, let allocation = try store[Self.portsKey] {
      writer.require(Self.portsKey, hasRevision: allocation.id.revision)
      writer.put(try Self.marking(ports, in: allocation.value)[...], at: Self.portsKey)
    }
    return writer.bytes
  }

  /// A RangeAllocation has a range like `30000-32767`, and a big-endian number with a bit for each
  /// port that is in use.
  private static func marking(_ ports: Set<UInt64>, in allocation: ArraySlice<UInt8>) throws
    -> [UInt8]
  {
    let envelope = ProtobufMessage(allocation.dropFirst(4))
    let range = envelope[2].text(2)
    let ends = range.split(separator: "-").compactMap { UInt16($0) }.map(UInt64.init)
    guard ends.count == 2 else { throw obstacle("the node ports in use cannot be read") }
    var bits = Array(envelope[2][3].bytes.reversed())
    for port in ports.sorted() where ends[0] <= port && port <= ends[1] {
      let offset = Int(port - ends[0])
      bits += [UInt8](repeating: 0, count: max(0, offset / 8 + 1 - bits.count))
      guard bits[offset / 8] & 1 << (offset % 8) == 0 else {
        throw obstacle("the node port \(port) was given away meanwhile")
      }
      bits[offset / 8] |= 1 << (offset % 8)
    }
    var content = ProtobufWriter()
    content.addMessage(1, encoded: envelope[2][1].bytes)
    content.add(2, range)
    content.addMessage(3, encoded: Array(bits.reversed())[...])
    var writer = ProtobufWriter()
    writer.addMessage(1, encoded: envelope[1].bytes)
    writer.addMessage(2, encoded: content.bytes[...])
    return allocation.prefix(4) + writer.bytes
  }
}

extension Store {
  fileprivate subscript(key: Key) -> Record? {
    get throws {
      var found: Record?
      _ = try range(RangeRequest(keys: KeyRange(key))) { fields, _, value in
        found = Record(fields: fields, key: key, value: value.array[...])
      }
      return found
    }
  }
}

extension ProtobufWriter {
  /// Adds a condition to a transaction. A key without a value has the revision 0.
  fileprivate mutating func require(_ key: Key, hasRevision revision: Revision) {
    addMessage(1) {
      $0.add(2, 2 as UInt64)
      $0.addMessage(3, encoded: key[...])
      $0.add(6, revision)
    }
  }

  fileprivate mutating func put(_ value: ArraySlice<UInt8>, at key: Key) {
    addMessage(2) {
      $0.addMessage(2) {
        $0.addMessage(1, encoded: key[...])
        $0.addMessage(2, encoded: value)
      }
    }
  }
}
