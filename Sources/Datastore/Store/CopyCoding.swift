// The format of records and of copies. A record is etcd's `KeyValue`.
//
//     message Load {
//       message Lease { int64 id = 1; int64 seconds = 2; }
//       uint64 copy = 1;
//       bool first = 2;
//       bool replaces_keys = 3;
//       repeated Lease leases = 4;
//       repeated KeyValue records = 5;
//       uint64 revision = 6;
//     }

extension Record {
  /// Reads a record with a value. Its part among the records of its revision is 0.
  package init(message: ArraySlice<UInt8>) throws(MalformedMessage) {
    var key: Key = []
    var value: ArraySlice<UInt8> = []
    var created: UInt64 = 0
    var modified: UInt64 = 0
    var version: UInt64 = 0
    var lease: LeaseID = 0
    var reader = ProtobufReader(message)
    while let field = try reader.next() {
      switch field.number {
      case 1: key = try field.value.array
      case 2: created = try field.value.number
      case 3: modified = try field.value.number
      case 4: version = try field.value.number
      case 5: value = try field.value.bytes
      case 6: lease = try field.value.signed
      default: break
      }
    }
    guard !key.isEmpty, created > 0, created <= modified, modified <= Int64.max else {
      throw MalformedMessage("a record has no key or no revision")
    }
    self.init(
      fields: RecordFields(
        id: RecordID(modified), created: created, version: max(1, version), lease: lease,
        previous: nil), key: key, value: value)
  }
}

extension LoadRequest {
  package init(message: ArraySlice<UInt8>) throws(MalformedMessage) {
    self.init(copy: 0)
    var reader = ProtobufReader(message)
    while let field = try reader.next() {
      switch field.number {
      case 1: copy = try field.value.number
      case 2: isFirst = try field.value.bool
      case 3: replacesKeys = try field.value.bool
      case 4:
        let (id, seconds) = try StoreRequest.numbers(try field.value.bytes)
        leases.append(GrantedLease(id: id, seconds: seconds))
      case 5: records.append(try Record(message: try field.value.bytes))
      case 6: revision = try field.value.number
      default: break
      }
    }
    let revisions = records.map(\.id.revision)
    guard copy != 0, zip(revisions, revisions.dropFirst()).allSatisfy({ $0 <= $1 }),
      revision == 0 || revision >= revisions.last ?? 0, revision <= Int64.max
    else { throw MalformedMessage("the records of a copy are not in the order of revisions") }
  }

  /// Whether later requests can count on from all numbers without an overflow. A part for which
  /// that is not so must stay out of the log, since all members would stop at it.
  package var hasRoomToCount: Bool {
    let limit: UInt64 = 1 << 62
    return revision < limit && leases.allSatisfy { $0.seconds > -Int64(limit) }
      && records.allSatisfy { $0.id.revision < limit && $0.fields.version < limit }
  }

  package func encoded() -> [UInt8] {
    var writer = ProtobufWriter()
    writer.add(1, copy)
    writer.add(2, isFirst)
    writer.add(3, replacesKeys)
    for lease in leases {
      writer.addMessage(4) {
        $0.add(1, lease.id)
        $0.add(2, lease.seconds)
      }
    }
    for record in records { writer.addRecord(5, record) }
    writer.add(6, revision)
    return writer.bytes
  }
}
