// What a kube-apiserver asks of etcd's API, and what the answers say.

/// A key that clients change: nobody else does, so its revision is known.
struct StoredObject: Sendable {
  var key: [UInt8]
  /// The revision of its last change; 0 if it does not exist.
  var revision: UInt64

  init(key: [UInt8], revision: UInt64) {
    self.key = key
    self.revision = revision
  }

  /// Reads `mvccpb.KeyValue`.
  init(_ message: ArraySlice<UInt8>) {
    self.init(key: [], revision: 0)
    for field in ProtobufFields(message) {
      if field.number == 1 { key = Array(field.bytes ?? []) }
      if field.number == 3 { revision = field.value }
      if field.number > 3 { break }
    }
  }
}

enum ObjectRequest {
  /// An object in Kubernetes's encoding, as far as a datastore can tell.
  static func value(bytes: Int) -> [UInt8] {
    Array("k8s\0".utf8) + Array(repeating: UInt8(ascii: "."), count: bytes - 4)
  }

  /// `TxnRequest`: creates the object, or changes it if it still has that revision.
  static func put(_ object: StoredObject, _ value: [UInt8]) -> [UInt8] {
    var request = Protobuf()
    request.field(1) {
      $0.field(1, varint: 0)  // EQUAL
      $0.field(2, varint: 2)  // MOD
      $0.field(3, bytes: object.key)
      $0.field(6, varint: object.revision)
    }
    request.field(2) {
      $0.field(2) {
        $0.field(1, bytes: object.key)
        $0.field(2, bytes: value)
      }
    }
    if object.revision > 0 { request.field(3) { $0.field(1, bytes: get(object.key)) } }
    return request.bytes
  }

  /// `RangeRequest` for one object.
  static func get(_ key: [UInt8]) -> [UInt8] {
    var request = Protobuf()
    request.field(1, bytes: key)
    request.field(3, varint: 1)
    return request.bytes
  }

  /// `RangeRequest` for the next objects of a prefix.
  /// - Parameter revision: That of the first page; 0 for the first page itself.
  static func page(
    from key: [UInt8], of prefix: String, at revision: UInt64, limit: UInt64, keysOnly: Bool = false
  ) -> [UInt8] {
    var request = Protobuf()
    request.field(1, bytes: key)
    request.field(2, bytes: end(of: prefix))
    request.field(3, varint: limit)
    if revision > 0 { request.field(4, varint: revision) }
    if keysOnly { request.field(8, varint: 1) }
    return request.bytes
  }

  /// `RangeRequest` for all keys of a prefix, without their values.
  static func keys(of prefix: String) -> [UInt8] {
    page(from: Array(prefix.utf8), of: prefix, at: 0, limit: 0, keysOnly: true)
  }

  /// `WatchRequest` for all changes of a prefix from now on.
  static func watch(_ prefix: String) -> [UInt8] {
    var request = Protobuf()
    request.field(1) {
      $0.field(1, bytes: Array(prefix.utf8))
      $0.field(2, bytes: end(of: prefix))
      $0.field(4, varint: 1)  // progress_notify
      $0.field(6, varint: 1)  // prev_kv
    }
    return request.bytes
  }

  /// The first key after those of the prefix, which ends with a slash.
  private static func end(of prefix: String) -> [UInt8] {
    Array(prefix.utf8.dropLast()) + [UInt8(ascii: "/") + 1]
  }
}

/// `TxnResponse`.
struct PutAnswer {
  var succeeded = false
  /// The object's revision after the request, whether it changed the object or not.
  var revision: UInt64 = 0

  init(_ message: [UInt8]) {
    for field in ProtobufFields(message[...]) {
      switch field.number {
      case 1: revision = Self.revision(ofHeader: field.bytes)
      case 2: succeeded = field.value == 1
      case 3 where !succeeded:
        let range = field.bytes.flatMap { Protobuf.value(of: 1, in: $0) }
        let object = range.flatMap { Protobuf.value(of: 2, in: $0) }
        revision = object.map { StoredObject($0).revision } ?? 0
      default: break
      }
    }
  }

  static func revision(ofHeader header: ArraySlice<UInt8>?) -> UInt64 {
    ProtobufFields(header ?? []).first { $0.number == 3 }?.value ?? 0
  }
}

/// `RangeResponse`.
struct PageAnswer {
  var revision: UInt64 = 0
  /// Raft's term, which each election raises.
  var term: UInt64 = 0
  var objects: [ArraySlice<UInt8>] = []
  var hasMore = false

  init(_ message: [UInt8]) {
    for field in ProtobufFields(message[...]) {
      switch field.number {
      case 1:
        revision = PutAnswer.revision(ofHeader: field.bytes)
        term = ProtobufFields(field.bytes ?? []).first { $0.number == 4 }?.value ?? 0
      case 2: objects.append(field.bytes ?? [])
      case 3: hasMore = field.value == 1
      default: break
      }
    }
  }

  /// Where the next page begins; nil if there is none.
  var next: [UInt8]? {
    guard hasMore, let last = objects.last else { return nil }
    return StoredObject(last).key + [0]
  }
}
