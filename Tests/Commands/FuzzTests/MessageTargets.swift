import Datastore
import Membership
import NodeKit
import Raft
import Replication

/// The decoders of what nodes send to each other.
enum MessageTargets {
  static func frame(_ input: [UInt8]) throws {
    try roundTrip(input, { try Frame(decoding: $0) }, { $0.encoded() })
  }

  static func hello(_ input: [UInt8]) throws {
    try roundTrip(input, { try Hello(decoding: $0) }, { $0.encoded() })
  }

  static func introduction(_ input: [UInt8]) throws {
    try roundTrip(input, { try Introduction(decoding: $0) }, { $0.encoded() })
  }

  static func request(_ input: [UInt8]) throws {
    try roundTrip(input, { try Request(decoding: $0) }, { $0.encoded() })
  }

  static func envelope(_ input: [UInt8]) throws {
    try roundTrip(input, { try Envelope(decoding: $0) }, { $0.encoded() })
  }

  static func raftMessage(_ input: [UInt8]) throws {
    try roundTrip(input, { try Message(decoding: $0) }, { $0.encoded() })
  }

  static func peerRecords(_ input: [UInt8]) throws {
    try roundTrip(input, { try PeerRecord.decode($0) }, { PeerRecord.encode($0) })
  }

  static func datastoreFrame(_ input: [UInt8]) throws {
    try roundTrip(input, { try DatastoreFrame(decoding: $0) }, { $0.encoded() })
  }

  static func joinString(_ input: [UInt8]) {
    _ = try? JoinString(parsing: String(decoding: input, as: UTF8.self))
  }

  /// Applies each piece as a request to a store, as a node does with its log.
  static func storeRequests(_ input: [UInt8]) throws {
    var store = try Store()
    for (kind, message) in pieces(of: input) {
      guard let kind = RequestKind(rawValue: kind % 8 + 1),
        let request = try? StoreRequest(kind, message[...])
      else { continue }
      _ = try store.apply(request)
    }
  }

  /// A value that was read must be the same after encoding and decoding it again.
  private static func roundTrip<Value: Equatable>(
    _ input: [UInt8], _ decode: ([UInt8]) throws -> Value, _ encode: (Value) -> [UInt8]
  ) throws {
    guard let value = try? decode(input) else { return }
    let second = try decode(encode(value))
    try demand(second == value, "read again, \(value) is \(second)")
  }
}
