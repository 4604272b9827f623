import Basics
import HashTreeCollections

/// The nodes of a cluster in the order of joining, each until it is removed. Indexes make the cost
/// of a join independent of the number of nodes.
struct MemberTable: Equatable, Sendable {
  private var members = OrderedMap<Member>()
  /// Each name belongs to one node.
  private var names: TreeDictionary<String, NodeID> = [:]
  private var keys: SecondaryIndex<Digest, NodeID>
  /// The addresses of active nodes.
  private var addresses: SecondaryIndex<Address, NodeID>
  /// The active control-plane nodes, in the order of joining. Even large clusters have few.
  private(set) var controlPlane: [NodeID] = []
  /// The active nodes in maintenance.
  private(set) var inMaintenance: [NodeID] = []
  private(set) var activeCount = 0

  /// - Parameter isIndexed: whether to index keys and addresses. A state that is only for reading
  ///   searches for them instead.
  init(_ members: [Member] = [], isIndexed: Bool) {
    keys = SecondaryIndex(isEnabled: isIndexed)
    addresses = SecondaryIndex(isEnabled: isIndexed)
    for member in members { append(member) }
  }

  static func == (a: MemberTable, b: MemberTable) -> Bool { a.members == b.members }

  var all: [Member] { members.all }

  subscript(_ id: NodeID) -> Member? { members[id] }

  /// Calls `body` with a member without copying it; returns nil if there is none.
  func withMember<Answer>(id: NodeID, _ body: (Member) -> Answer) -> Answer? {
    members.withElement(id: id, body)
  }

  func contains(_ id: NodeID) -> Bool { members.contains(id) }

  func first(where predicate: (Member) -> Bool) -> Member? { members.first(where: predicate) }

  /// The node with this name, active or left.
  subscript(name name: String) -> Member? { names[name].flatMap { members[$0] } }

  /// The node with this key.
  subscript(key key: Digest) -> Member? {
    keys.find(key) { members.first { $0.record.key == key }?.id }.flatMap { members[$0] }
  }

  /// The active node with this address.
  subscript(address address: Address) -> Member? {
    addresses.find(address) {
      members.first { $0.isActive && $0.record.endpoints.contains(address) }?.id
    }.flatMap { members[$0] }
  }

  mutating func append(_ member: Member) {
    members.append(member)
    names[member.name] = member.id
    keys.set(member.record.key, to: member.id)
    addToIndexes(member)
  }

  mutating func update(_ id: NodeID, _ change: (inout Member) -> Void) {
    var before: IndexedProperties?
    var needsReindexing = false
    members.update(id) { member in
      before = IndexedProperties(member)
      change(&member)
      needsReindexing = before != IndexedProperties(member)
    }
    guard needsReindexing, let before, let after = members[id] else { return }
    removeFromIndexes(before, of: id)
    addToIndexes(after)
  }

  /// The properties of a node, besides its name and key, that the table indexes.
  private struct IndexedProperties: Equatable {
    var isActive: Bool
    var isControlPlane: Bool
    var isInMaintenance: Bool
    var endpoints: Endpoints

    init(_ member: Member) {
      isActive = member.isActive
      isControlPlane = member.isControlPlane
      isInMaintenance = member.maintenance != nil
      endpoints = member.record.endpoints
    }
  }

  mutating func remove(_ id: NodeID) {
    guard let member = members[id] else { return }
    removeFromIndexes(IndexedProperties(member), of: id)
    keys.remove(member.record.key, of: id)
    if names[member.name] == id { names[member.name] = nil }
    members.remove(id)
  }

  /// Adds an active node to the indexes that contain only active nodes.
  private mutating func addToIndexes(_ member: Member) {
    guard member.isActive else { return }
    activeCount += 1
    for address in member.record.endpoints.allWithDuplicates {
      addresses.set(address, to: member.id)
    }
    if member.maintenance != nil { inMaintenance.append(member.id) }
    guard member.isControlPlane else { return }
    let next = controlPlane.firstIndex {
      members[$0].map { $0.joinIndex > member.joinIndex } ?? false
    }
    controlPlane.insert(member.id, at: next ?? controlPlane.endIndex)
  }

  private mutating func removeFromIndexes(_ properties: IndexedProperties, of id: NodeID) {
    guard properties.isActive else { return }
    activeCount -= 1
    for address in properties.endpoints.allWithDuplicates { addresses.remove(address, of: id) }
    if properties.isInMaintenance { inMaintenance.removeAll { $0 == id } }
    if properties.isControlPlane { controlPlane.removeAll { $0 == id } }
  }
}

/// An index that finds the ids of elements by another key. It is derived from the elements, so it
/// does not affect whether two states are equal.
struct SecondaryIndex<Key: Hashable & Sendable, ID: Equatable & Sendable>: Equatable, Sendable {
  /// Nil in a state that is only for reading, since the index would be most of its cost.
  private var ids: TreeDictionary<Key, ID>?

  init(isEnabled: Bool) { ids = isEnabled ? [:] : nil }

  static func == (a: SecondaryIndex, b: SecondaryIndex) -> Bool { true }

  /// - Parameter search: finds the id without the index.
  func find(_ key: Key, search: () -> ID?) -> ID? {
    guard let ids else { return search() }
    return ids[key]
  }

  mutating func set(_ key: Key, to id: ID) { ids?[key] = id }

  mutating func remove(_ key: Key, of id: ID) {
    if ids?[key] == id { ids?[key] = nil }
  }
}
