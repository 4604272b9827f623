import Datastore

/// The datastore as plainly as possible: it keeps all records for ever, and searches them for each
/// request.
struct StoreModel {
  /// All records in the order in which they were written, without parts and previous records.
  var records: [Record] = []
  /// The records by key.
  var history: [Key: [Record]] = [:]
  var revision: Revision = 1
  var compacted: Revision = 0
  var leases: [LeaseID: LeaseLifetime] = [:]

  // MARK: Reading

  func record(of key: Key, at revision: Revision = .max) -> Record? {
    let record = history[key]?.last { $0.id.revision <= revision }
    return record?.isDeletion == false ? record : nil
  }

  /// Returns the records that the keys of a range had at a revision, in the order of the keys.
  func records(in range: KeyRange, at revision: Revision = .max) -> [Record] {
    history.keys.filter { range.includes($0) }.sorted { $0.lexicographicallyPrecedes($1) }
      .compactMap { record(of: $0, at: revision) }
  }

  func refusal(toReadAt revision: Revision) -> StoreRefusal? {
    revision > self.revision
      ? .futureRevision : revision > 0 && revision < compacted ? .compacted : nil
  }

  func range(_ request: RangeRequest) -> (records: [Record], summary: RangeSummary) {
    let all = records(in: request.keys, at: request.revision == 0 ? .max : request.revision)
    var selected = all.filter {
      request.modified.contains($0.id.revision) && request.created.contains($0.fields.created)
    }
    if let order = request.order {
      selected.sort { left, right in
        let (first, second) = order.isDescending ? (right, left) : (left, right)
        let isReversed = second.precedes(first, by: order.field)
        // Records that are equal in this field stay in the order of their keys.
        return first.precedes(second, by: order.field)
          || !isReversed && left.key.lexicographicallyPrecedes(right.key)
      }
    }
    if request.onlyCounts { return ([], RangeSummary(count: all.count)) }
    let limit = request.limit == 0 ? Int.max : request.limit
    let records = selected.prefix(limit).map { record in
      var record = record
      if request.omitsValues { record.value = [] }
      return record
    }
    return (records, RangeSummary(count: all.count, hasMore: selected.count > limit))
  }

  // MARK: Applying

  mutating func apply(_ request: StoreRequest) -> StoreResult {
    switch request {
    case .operation(let operation):
      let before = self
      if let refusal = before.refusal(of: operation) { return .refused(refusal) }
      let result = perform(operation, before)
      if records.count > before.records.count { revision += 1 }
      return .operation(result)
    case .compact(let revision):
      if revision <= compacted { return .refused(.compacted) }
      if revision > self.revision { return .refused(.futureRevision) }
      compacted = revision
      return .compacted
    case .grantLease(let id, let seconds):
      if leases[id] != nil { return .refused(.leaseExists) }
      leases[id] = LeaseLifetime(seconds: seconds)
      return .lease(id, seconds: seconds)
    case .load: return .refused(.wrongPart)
    case .renewLease(let id):
      guard let terms = leases[id] else { return .refused(.leaseNotFound) }
      leases[id]?.renewals += 1
      return .lease(id, seconds: terms.seconds)
    case .revokeLease(let id, let renewals):
      guard let terms = leases[id], renewals == nil || renewals == terms.renewals else {
        return .refused(.leaseNotFound)
      }
      let attached = records(in: .all).filter { $0.fields.lease == id }
      for record in attached { write(record.key, [], version: 0) }
      if !attached.isEmpty { revision += 1 }
      leases[id] = nil
      return .lease(id, seconds: terms.seconds)
    }
  }

  private func refusal(of operation: Datastore.Operation) -> StoreRefusal? {
    switch operation {
    case .range(let request): return refusal(toReadAt: request.revision)
    case .delete: return nil
    case .put(let request):
      if request.lease != 0, leases[request.lease] == nil { return .leaseNotFound }
      let needsRecord = request.keepsValue || request.keepsLease
      return needsRecord && record(of: request.key) == nil ? .keyNotFound : nil
    case .transaction(let transaction):
      let succeeds = transaction.conditions.allSatisfy(holds)
      return (succeeds ? transaction.success : transaction.failure).lazy
        .compactMap(refusal).first
    }
  }

  private func holds(_ condition: Comparison) -> Bool {
    let found = records(in: condition.keys)
    if found.isEmpty {
      if case .value = condition.operand { return false }
      return condition.holds(for: nil)
    }
    return found.allSatisfy { condition.holds(for: $0) }
  }

  /// Carries out an operation. Its conditions are about the state `before` the request.
  private mutating func perform(
    _ operation: Datastore.Operation, _ before: StoreModel
  ) -> OperationResult {
    switch operation {
    case .range(let request):
      let (records, summary) = range(request)
      return .range(records, summary)
    case .put(let request):
      let old = record(of: request.key)
      write(
        request.key, request.keepsValue ? old?.value ?? [] : request.value,
        created: old?.fields.created, version: (old?.fields.version ?? 0) + 1,
        lease: request.keepsLease ? old?.fields.lease ?? 0 : request.lease)
      return .put(previous: request.returnsPrevious ? old : nil)
    case .delete(let request):
      let deleted = records(in: request.keys)
      for record in deleted { write(record.key, [], version: 0) }
      return .delete(count: deleted.count, previous: request.returnsPrevious ? deleted : [])
    case .transaction(let transaction):
      let succeeded = transaction.conditions.allSatisfy(before.holds)
      let operations = succeeded ? transaction.success : transaction.failure
      return .transaction(succeeded: succeeded, operations.map { perform($0, before) })
    }
  }

  private mutating func write(
    _ key: Key, _ value: ArraySlice<UInt8>, created: Revision? = nil, version: UInt64,
    lease: LeaseID = 0
  ) {
    let fields = RecordFields(
      id: RecordID(revision + 1), created: version == 0 ? 0 : created ?? revision + 1,
      version: version, lease: lease, previous: nil)
    let record = Record(fields: fields, key: key, value: value)
    records.append(record)
    history[key, default: []].append(record)
  }
}

extension KeyRange {
  fileprivate func includes(_ key: Key) -> Bool {
    if isSingle { return key == start }
    return !key.lexicographicallyPrecedes(start)
      && end.map { key.lexicographicallyPrecedes($0) } ?? true
  }
}

extension Record {
  fileprivate func precedes(_ other: Record, by field: RangeRequest.Field) -> Bool {
    switch field {
    case .key: key.lexicographicallyPrecedes(other.key)
    case .version: fields.version < other.fields.version
    case .created: fields.created < other.fields.created
    case .modified: id.revision < other.id.revision
    case .value: value.lexicographicallyPrecedes(other.value)
    }
  }
}

extension Comparison {
  fileprivate func holds(for record: Record?) -> Bool {
    func compare(_ actual: UInt64?, _ wanted: Int64) -> Bool {
      relation.holds(Int64(actual ?? 0), wanted, by: <)
    }
    return switch operand {
    case .version(let number): compare(record?.fields.version, number)
    case .created(let number): compare(record?.fields.created, number)
    case .modified(let number): compare(record?.id.revision, number)
    case .lease(let number): relation.holds(record?.fields.lease ?? 0, number, by: <)
    case .value(let value):
      relation.holds(record?.value ?? [], value) { $0.lexicographicallyPrecedes($1) }
    }
  }
}

extension Comparison.Relation {
  fileprivate func holds<Value: Equatable>(
    _ left: Value, _ right: Value, by precedes: (Value, Value) -> Bool
  ) -> Bool {
    switch self {
    case .equal: left == right
    case .notEqual: left != right
    case .less: precedes(left, right)
    case .greater: precedes(right, left)
    }
  }
}
