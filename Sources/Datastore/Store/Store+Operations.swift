// How operations are carried out: all conditions and operations are checked first. So a refused
// request changes nothing, and conditions are about the state before the request, as in etcd.

extension Store {
  /// The most bytes of records in the result of a transaction or a deletion, which is in memory as
  /// a whole.
  package static let maxResultBytes = 64 << 20

  mutating func apply(_ operation: Operation, returnsRecords: Bool) throws -> StoreResult {
    var writer = Writer(revision: revision + 1)
    if let refusal = try check(operation, &writer) { return .refused(refusal) }
    let result = try perform(operation, returnsRecords, &writer)
    finish(writer)
    return writer.room < 0 ? .refused(.resultTooLarge) : .operation(result)
  }

  /// Chooses the branch of each transaction that will be carried out.
  /// - Returns: Why the operation is impossible; nil if it is possible.
  private func check(_ operation: Operation, _ writer: inout Writer) throws -> StoreRefusal? {
    switch operation {
    case .range(let request): return refusal(toReadAt: request.revision)
    case .delete: return nil
    case .put(let request):
      if request.lease != 0, leases[request.lease] == nil { return .leaseNotFound }
      guard request.keepsValue || request.keepsLease else { return nil }
      return try newest(of: request.key).map { !$0.isDeletion } == true ? nil : .keyNotFound
    case .transaction(let transaction):
      let succeeds = try transaction.conditions.allSatisfy(holds)
      writer.outcomes.append(succeeds)
      for operation in succeeds ? transaction.success : transaction.failure {
        if let refusal = try check(operation, &writer) { return refusal }
      }
      return nil
    }
  }

  private mutating func perform(
    _ operation: Operation, _ returnsRecords: Bool, _ writer: inout Writer
  ) throws -> OperationResult {
    switch operation {
    case .range(let request):
      guard returnsRecords else { return .range([], RangeSummary()) }
      var records: [Record] = []
      // The range includes what this transaction has written so far.
      let before = revision
      if writer.hasWritten { revision = writer.revision }
      defer { revision = before }
      let selection = try select(request)
      for id in selection.ids where writer.room >= 0 {
        try withExistingRecord(at: id) { fields, key, value in
          let value = request.omitsValues ? [] : value.array[...]
          records.append(Record(fields: fields, key: key.array, value: value))
        }
        writer.room -= records.last?.size ?? 0
      }
      return .range(records, selection.summary)
    case .put(let request):
      let previous = try put(request, &writer)
      return .put(previous: request.returnsPrevious && returnsRecords ? previous : nil)
    case .delete(let request):
      return try delete(request, returnsRecords, &writer)
    case .transaction(let transaction):
      let succeeds = writer.outcomes.removeFirst()
      var results: [OperationResult] = []
      for operation in succeeds ? transaction.success : transaction.failure {
        results.append(try perform(operation, returnsRecords, &writer))
      }
      return .transaction(succeeded: succeeds, returnsRecords ? results : [])
    }
  }

  /// Writes a value. Returns the record before it, if the request needs it.
  private mutating func put(_ request: PutRequest, _ writer: inout Writer) throws -> Record? {
    let pointer = try newest(of: request.key)
    guard let pointer, !pointer.isDeletion else {
      try write(
        request.key, request.value, created: writer.revision, version: 1, lease: request.lease,
        after: pointer, &writer)
      return nil
    }
    let needsRecord = request.returnsPrevious || request.keepsValue
    let old = needsRecord ? try record(at: pointer.id) : nil
    guard let fields = try old?.fields ?? fields(at: pointer.id) else {
      throw DamagedStore(missing: pointer.id)
    }
    try write(
      request.key, request.keepsValue ? old?.value ?? [] : request.value, created: fields.created,
      version: min(fields.version, .max - 1) + 1,
      lease: request.keepsLease ? fields.lease : request.lease,
      after: pointer, &writer)
    return old
  }

  private mutating func delete(
    _ request: DeleteRequest, _ returnsRecords: Bool, _ writer: inout Writer
  ) throws -> OperationResult {
    var found: [FoundKey] = []
    try forEachKey(in: request.keys) { key, pointer in
      if !pointer.isDeletion { found.append((key.array, pointer)) }
      return true
    }
    var previous: [Record] = []
    let wanted = request.returnsPrevious && returnsRecords ? found : []
    for (_, pointer) in wanted where writer.room >= 0 {
      guard let record = try record(at: pointer.id) else { continue }
      previous.append(record)
      writer.room -= record.size
    }
    try delete(sorted: found, &writer)
    return .delete(count: found.count, previous: previous)
  }

  private func holds(_ condition: Comparison) throws -> Bool {
    var isEmpty = true
    var holds = true
    try forEachKey(in: condition.keys) { _, pointer in
      if pointer.isDeletion { return true }
      isEmpty = false
      if case .modified(let revision) = condition.operand {
        // Nearly all conditions of Kubernetes are this one, which needs no record.
        holds = condition.relation.holds(Int64(clamping: pointer.id.revision), revision)
        return holds
      }
      let exists = try withRecord(at: pointer.id) { fields, _, value in
        holds = condition.holds(for: fields, value)
      }
      if !exists { throw DamagedStore(missing: pointer.id) }
      return holds
    }
    guard isEmpty else { return holds }
    if case .value = condition.operand { return false }
    let nothing = RecordFields(
      id: RecordID(0), created: 0, version: 0, lease: 0, previous: nil)
    return condition.holds(for: nothing, Key().span)
  }
}

extension Comparison {
  fileprivate func holds(for fields: RecordFields, _ value: Span<UInt8>) -> Bool {
    switch operand {
    case .version(let number): relation.holds(Int64(clamping: fields.version), number)
    case .created(let number): relation.holds(Int64(clamping: fields.created), number)
    case .modified(let number): relation.holds(Int64(clamping: fields.id.revision), number)
    case .lease(let number): relation.holds(fields.lease, number)
    case .value(let other): relation.holds(value.compare(to: other.span), 0)
    }
  }
}

extension Comparison.Relation {
  fileprivate func holds<Value: Comparable>(_ left: Value, _ right: Value) -> Bool {
    switch self {
    case .equal: left == right
    case .notEqual: left != right
    case .greater: left > right
    case .less: left < right
    }
  }
}
