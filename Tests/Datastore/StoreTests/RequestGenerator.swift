import Datastore
import Raft

/// Generates random requests for a few keys, some of which are longer than a key of LMDB can be.
struct RequestGenerator {
  var random: SplitMix64

  static let keys: [Key] = {
    let long = [UInt8](repeating: 109, count: 510)
    let short = ["a", "a/", "a/b", "a/c", "a0", "b", "m", "m/", "n", "z"].map { Array($0.utf8) }
    return short + ["", "a", "m", "n", "na", "nb", "z"].map { long + Array($0.utf8) } + [[255]]
  }()

  mutating func chance(_ percent: Int) -> Bool { .random(in: 0..<100, using: &random) < percent }
  private mutating func key() -> Key { Self.keys.randomElement(using: &random) ?? [] }
  /// Returns a number close to a revision, so that comparisons often hold.
  private mutating func number(near revision: Revision) -> Int64 {
    chance(30)
      ? .random(in: 0...2, using: &random)
      : Int64(revision) - .random(in: -1...12, using: &random)
  }

  mutating func keyRange() -> KeyRange {
    switch Int.random(in: 0..<5, using: &random) {
    case 0: KeyRange(key())
    case 1: KeyRange([0], end: [0])
    case 2: KeyRange(key(), end: [0])
    case 3: KeyRange(key(), end: key())
    default: .prefix(Array(key().prefix(.random(in: 1...512, using: &random))))
    }
  }

  /// Returns a request for a range; some with an old, a compacted or a future revision.
  mutating func range(near revision: Revision) -> RangeRequest {
    var request = RangeRequest(keys: keyRange())
    if chance(60) { request.revision = Revision(max(0, number(near: revision))) }
    if chance(40) { request.limit = .random(in: 1...6, using: &random) }
    if chance(20) { request.onlyCounts = true }
    if chance(20) { request.omitsValues = true }
    let fields: [RangeRequest.Field] = [.key, .version, .created, .modified, .value]
    if chance(20), let field = fields.randomElement(using: &random) {
      request.order = .init(field, isDescending: chance(50))
    }
    if chance(10) { request.modified = UInt64(max(0, number(near: revision)))...Revision.max }
    if chance(10) { request.created = 0...UInt64(max(0, number(near: revision))) }
    return request
  }

  mutating func request(near revision: Revision) -> StoreRequest {
    let lease = LeaseID.random(in: 1...4, using: &random)
    switch Int.random(in: 0..<100, using: &random) {
    case 0..<4: return .grantLease(lease, seconds: 10)
    case 4..<6: return .renewLease(lease)
    case 6..<8: return .revokeLease(lease, renewals: chance(50) ? 0 : nil)
    case 8..<10: return .compact(Revision(max(0, number(near: revision))))
    case 10..<14: return .operation(.delete(DeleteRequest(keys: keyRange())))
    default:
      // No request may change a key twice.
      var keys = Self.keys.shuffled(using: &random)
      return .operation(operation(near: revision, &keys, depth: chance(70) ? 1 : 0))
    }
  }

  private mutating func operation(
    near revision: Revision, _ keys: inout [Key], depth: Int
  ) -> Datastore.Operation {
    if depth > 0 {
      var transaction = Transaction()
      for _ in 0..<Int.random(in: 0...2, using: &random) {
        transaction.conditions.append(condition(near: revision))
      }
      for _ in 0..<Int.random(in: 0...3, using: &random) {
        let inner = chance(20) ? depth + 1 : 0
        transaction.success.append(
          operation(near: revision, &keys, depth: inner < 4 ? inner : 0))
        transaction.failure.append(operation(near: revision, &keys, depth: 0))
      }
      return .transaction(transaction)
    }
    guard let key = keys.popLast(), chance(75) else { return .range(range(near: revision)) }
    if chance(25) {
      var request = DeleteRequest(keys: KeyRange(key))
      request.returnsPrevious = chance(50)
      return .delete(request)
    }
    var request = PutRequest(key: key)
    request.value = (0..<Int.random(in: 0...4, using: &random)).map { _ in 65 }[...]
    if chance(25) { request.lease = .random(in: 1...4, using: &random) }
    request.returnsPrevious = chance(30)
    request.keepsValue = chance(5)
    request.keepsLease = request.lease == 0 && chance(10)
    return .put(request)
  }

  private mutating func condition(near revision: Revision) -> Comparison {
    let number = number(near: revision)
    let operands: [Comparison.Operand] = [
      .version(.random(in: 0...3, using: &random)), .created(number), .modified(number),
      .modified(0), .lease(.random(in: 0...4, using: &random)), .value([65, 65]),
    ]
    let relations: [Comparison.Relation] = [.equal, .greater, .less, .notEqual]
    return Comparison(
      keys: chance(80) ? KeyRange(key()) : keyRange(),
      relations.randomElement(using: &random) ?? .equal,
      operands.randomElement(using: &random) ?? .version(0))
  }
}
