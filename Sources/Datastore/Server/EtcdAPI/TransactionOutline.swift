import Datastore

/// The changes of a transaction and of those nested in it, each with its place. Whether two changes
/// of a key conflict depends only on their places.
struct TransactionOutline {
  /// The longest lists of a transaction and of all that enclose it may have so many items together.
  private static let widthLimit = 128

  /// One level of the way to an operation.
  private struct Step: Equatable {
    var isSuccess: Bool
    var position: Int
  }

  /// How two places relate, where their ways part.
  private enum Relation {
    /// They are in opposite branches, so only one of them runs.
    case exclusive
    /// Each is in a nested transaction, and that of the first place runs before the other.
    case earlierTransaction
    case together

    init(_ first: [Step], _ second: [Step]) {
      let level = zip(first, second).prefix { $0 == $1 }.count
      let areNested = min(first.count, second.count) > level + 1
      if first[level].isSuccess != second[level].isSuccess {
        self = .exclusive
      } else if areNested, first[level].position < second[level].position {
        self = .earlierTransaction
      } else {
        self = .together
      }
    }
  }

  /// Both are in the order of the request.
  private var puts: [(key: Key, place: [Step])] = []
  private var deletions: [(keys: KeyRange, place: [Step])] = []

  /// Throws the first defect of a single part.
  init(_ transaction: Transaction) throws(GRPCStatus) {
    try add(transaction, at: [], enclosingWidth: 0)
  }

  private mutating func add(_ transaction: Transaction, at place: [Step], enclosingWidth: Int)
    throws(GRPCStatus)
  {
    let width =
      enclosingWidth
      + max(transaction.conditions.count, transaction.success.count, transaction.failure.count)
    if width > Self.widthLimit { throw .tooManyOperations }
    if transaction.conditions.contains(where: { $0.keys.start.isEmpty }) { throw .emptyKey }
    for isSuccess in [true, false] {
      let branch = isSuccess ? transaction.success : transaction.failure
      for (position, operation) in branch.enumerated() {
        let step = Step(isSuccess: isSuccess, position: position)
        switch operation {
        case .range(let read):
          if read.keys.start.isEmpty { throw .emptyKey }
        case .put(let put):
          try RequestCheck.check(put)
          puts.append((put.key, place + [step]))
        case .delete(let deletion):
          try RequestCheck.check(deletion)
          deletions.append((deletion.keys, place + [step]))
        case .transaction(let inner):
          try add(inner, at: place + [step], enclosingWidth: width)
        }
      }
    }
  }

  /// Whether one run could change a key twice, in a way that etcd refuses.
  var hasConflict: Bool { putsKeyTwice || deletesPutKey }

  /// If any two puts of a key can both run, then so can two that follow each other.
  private var putsKeyTwice: Bool {
    guard puts.count > 1 else { return false }
    var latest: [Key: [Step]] = [:]
    return puts.contains { put in
      guard let before = latest.updateValue(put.place, forKey: put.key) else { return false }
      return Relation(before, put.place) != .exclusive
    }
  }

  /// etcd accepts a deletion without an end, and one in a later nested transaction than the put.
  private var deletesPutKey: Bool {
    deletions.contains { deletion in
      deletion.keys.end != nil
        && puts.contains {
          deletion.keys.contains($0.key) && Relation($0.place, deletion.place) == .together
        }
    }
  }
}
