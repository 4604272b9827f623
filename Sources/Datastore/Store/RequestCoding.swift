// Reads requests in the format of etcd's API, in which they are also logged.

/// The requests that are logged, as numbered in the log.
package enum RequestKind: UInt8, Sendable {
  case put = 1
  case deleteRange = 2
  case transaction = 3
  case compact = 4
  case grantLease = 5
  case revokeLease = 6
  case renewLease = 7
  case load = 8
}

extension StoreRequest {
  /// Reads a logged request.
  package init(_ kind: RequestKind, _ bytes: ArraySlice<UInt8>) throws(MalformedMessage) {
    switch kind {
    case .put: self = .operation(.put(try PutRequest(message: bytes)))
    case .deleteRange: self = .operation(.delete(try DeleteRequest(message: bytes)))
    case .transaction: self = .operation(.transaction(try Transaction(message: bytes)))
    case .compact: self = .compact(UInt64(max(0, try Self.numbers(bytes).0)))
    case .grantLease:
      let (seconds, id) = try Self.numbers(bytes)
      self = .grantLease(id, seconds: seconds)
    case .revokeLease: self = .revokeLease(try Self.numbers(bytes).0)
    case .renewLease: self = .renewLease(try Self.numbers(bytes).0)
    case .load: self = .load(try LoadRequest(message: bytes))
    }
  }

  /// Returns the first two fields, which are numbers.
  package static func numbers(
    _ bytes: ArraySlice<UInt8>
  ) throws(MalformedMessage) -> (Int64, Int64) {
    var first: Int64 = 0
    var second: Int64 = 0
    var reader = ProtobufReader(bytes)
    while let field = try reader.next() {
      switch field.number {
      case 1: first = try field.value.signed
      case 2: second = try field.value.signed
      default: break
      }
    }
    return (first, second)
  }
}

extension ProtobufReader.Value {
  /// A revision; 0 if the client sent a negative number.
  fileprivate var revision: Revision {
    get throws(MalformedMessage) { UInt64(max(0, try signed)) }
  }
}

extension RangeRequest {
  package init(message: ArraySlice<UInt8>) throws(MalformedMessage) {
    var key: Key = []
    var end: Key = []
    var direction: UInt64 = 0
    var target: UInt64 = 0
    var modified: [Revision] = [0, 0]
    var created: [Revision] = [0, 0]
    self.init(keys: KeyRange([]))
    var reader = ProtobufReader(message)
    while let field = try reader.next() {
      switch field.number {
      case 1: key = try field.value.array
      case 2: end = try field.value.array
      case 3: limit = Int(max(0, try field.value.signed))
      case 4: revision = try field.value.revision
      case 5: direction = try field.value.number
      case 6: target = try field.value.number
      case 7: isLocal = try field.value.bool
      case 8: omitsValues = try field.value.bool
      case 9: onlyCounts = try field.value.bool
      case 10, 11: modified[Int(field.number) - 10] = try field.value.revision
      case 12, 13: created[Int(field.number) - 12] = try field.value.revision
      default: break
      }
    }
    keys = KeyRange(key, end: end)
    self.modified = try Self.bounds(modified)
    self.created = try Self.bounds(created)
    guard let orderField = Field(rawValue: target), direction <= 2 else {
      throw MalformedMessage("etcdserver: invalid sort option")
    }
    // The order of the keys is the default, so it needs no sorting.
    if direction == 2 || orderField != .key {
      order = Order(orderField, isDescending: direction == 2)
    }
  }

  private static func bounds(
    _ bounds: [Revision]
  ) throws(MalformedMessage) -> ClosedRange<Revision> {
    let upper = bounds[1] == 0 ? Revision.max : bounds[1]
    // No revision fits if the bounds contradict each other. None is as high as this one.
    return bounds[0] <= upper ? bounds[0]...upper : Revision.max...Revision.max
  }
}

extension PutRequest {
  package init(message: ArraySlice<UInt8>) throws(MalformedMessage) {
    self.init(key: [])
    var reader = ProtobufReader(message)
    while let field = try reader.next() {
      switch field.number {
      case 1: key = try field.value.array
      case 2: value = try field.value.bytes
      case 3: lease = try field.value.signed
      case 4: returnsPrevious = try field.value.bool
      case 5: keepsValue = try field.value.bool
      case 6: keepsLease = try field.value.bool
      default: break
      }
    }
  }
}

extension DeleteRequest {
  package init(message: ArraySlice<UInt8>) throws(MalformedMessage) {
    var key: Key = []
    var end: Key = []
    var returnsPrevious = false
    var reader = ProtobufReader(message)
    while let field = try reader.next() {
      switch field.number {
      case 1: key = try field.value.array
      case 2: end = try field.value.array
      case 3: returnsPrevious = try field.value.bool
      default: break
      }
    }
    self.init(keys: KeyRange(key, end: end))
    self.returnsPrevious = returnsPrevious
  }
}

extension Transaction {
  /// The greatest depth of transactions in transactions.
  private static let maxDepth = 16

  package init(message: ArraySlice<UInt8>, depth: Int = 0) throws(MalformedMessage) {
    self.init()
    guard depth < Self.maxDepth else {
      throw MalformedMessage("transactions are nested more than \(Self.maxDepth) times")
    }
    var reader = ProtobufReader(message)
    while let field = try reader.next() {
      switch field.number {
      case 1: conditions.append(try Comparison(message: try field.value.bytes))
      case 2: success.append(try Operation(message: try field.value.bytes, depth: depth))
      case 3: failure.append(try Operation(message: try field.value.bytes, depth: depth))
      default: break
      }
    }
  }
}

extension Operation {
  fileprivate init(message: ArraySlice<UInt8>, depth: Int) throws(MalformedMessage) {
    var operation: Operation?
    var reader = ProtobufReader(message)
    while let field = try reader.next() {
      switch field.number {
      case 1: operation = .range(try RangeRequest(message: try field.value.bytes))
      case 2: operation = .put(try PutRequest(message: try field.value.bytes))
      case 3: operation = .delete(try DeleteRequest(message: try field.value.bytes))
      case 4:
        operation = .transaction(try Transaction(message: try field.value.bytes, depth: depth + 1))
      default: break
      }
    }
    guard let operation else { throw MalformedMessage("a transaction has an empty operation") }
    self = operation
  }
}

extension Comparison {
  fileprivate init(message: ArraySlice<UInt8>) throws(MalformedMessage) {
    var key: Key = []
    var end: Key = []
    var relation: UInt64 = 0
    var target: UInt64 = 0
    var number: Int64 = 0
    var value: ArraySlice<UInt8> = []
    var reader = ProtobufReader(message)
    while let field = try reader.next() {
      switch field.number {
      case 1: relation = try field.value.number
      case 2: target = try field.value.number
      case 3: key = try field.value.array
      case 4, 5, 6, 8: number = try field.value.signed
      case 7: value = try field.value.bytes
      case 64: end = try field.value.array
      default: break
      }
    }
    guard let relation = Relation(rawValue: relation) else {
      throw MalformedMessage("a transaction has an unknown comparison")
    }
    let operand: Operand
    switch target {
    case 0: operand = .version(number)
    case 1: operand = .created(number)
    case 2: operand = .modified(number)
    case 3: operand = .value(value)
    case 4: operand = .lease(number)
    default: throw MalformedMessage("a transaction compares an unknown field")
    }
    self.init(keys: KeyRange(key, end: end), relation, operand)
  }
}
