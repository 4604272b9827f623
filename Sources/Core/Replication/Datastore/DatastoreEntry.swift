// What the entries of the datastore's log say. Format: Protocol Buffers.
//
//     message Entry {
//       message Session { uint64 node = 1; uint64 nonce = 2; }
//       message Requests { uint64 node = 1; uint64 session = 2; uint64 first = 3;
//                          bytes request = 15 + the number of its RequestKind; }
//       message EndedLease { int64 id = 1; uint64 renewals = 2; }
//       Session session = 1;
//       Requests requests = 2;
//       repeated EndedLease ended = 3;
//       uint64 roles = 4;
//     }

import Datastore
import Raft

/// The payload of an entry.
enum DatastoreEntry: Sendable {
  /// The entry only matters to Raft.
  case none
  /// A node starts to submit requests. Its session is the index of this entry.
  case session(node: PeerID, nonce: UInt64)
  /// Requests of a node's session, with consecutive numbers.
  case requests(RequestBatch)
  /// Leases whose time is up.
  case endedLeases([(id: LeaseID, renewals: UInt64)])
  /// The configuration change follows the event that assigned the datastore roles.
  case roles(index: UInt64)

  static let firstKind: UInt64 = 15

  func encoded() -> [UInt8] {
    var writer = ProtobufWriter()
    switch self {
    case .none: break
    case .session(let node, let nonce):
      writer.addMessage(1) {
        $0.add(1, node)
        $0.add(2, nonce)
      }
    case .requests(let batch):
      writer.reserveCapacity(batch.requests.reduce(64) { $0 + 8 + $1.bytes.count })
      writer.addMessage(2) { writer in
        writer.add(1, batch.node)
        writer.add(2, batch.session)
        writer.add(3, batch.first)
        for request in batch.requests {
          writer.addMessage(
            Self.firstKind + UInt64(request.kind?.rawValue ?? 0), encoded: request.bytes)
        }
      }
    case .endedLeases(let leases):
      for lease in leases {
        writer.addMessage(3) {
          $0.add(1, lease.id)
          $0.add(2, lease.renewals)
        }
      }
    case .roles(let index): writer.add(4, index)
    }
    return writer.bytes
  }

  init(decoding bytes: [UInt8]) throws(MalformedMessage) {
    self = .none
    var leases: [(LeaseID, UInt64)] = []
    var reader = ProtobufReader(bytes[...])
    while let field = try reader.next() {
      switch field.number {
      case 1:
        let (node, nonce) = try StoreRequest.numbers(try field.value.bytes)
        self = .session(node: PeerID(bitPattern: node), nonce: UInt64(bitPattern: nonce))
      case 2: self = .requests(try RequestBatch(message: try field.value.bytes))
      case 3:
        let (id, renewals) = try StoreRequest.numbers(try field.value.bytes)
        leases.append((id, UInt64(bitPattern: renewals)))
      case 4: self = .roles(index: try field.value.number)
      default: throw MalformedMessage("an entry has the unknown content \(field.number)")
      }
    }
    if !leases.isEmpty { self = .endedLeases(leases) }
  }
}

/// Consecutive requests of one session.
struct RequestBatch: Sendable {
  struct Request: Sendable {
    /// Nil if the request was withdrawn: its number stays.
    var kind: RequestKind?
    var bytes: ArraySlice<UInt8>
  }
  var node: PeerID
  var session: Index
  /// The number of the first request.
  var first: UInt64
  var requests: [Request]

  init(node: PeerID, session: Index, first: UInt64, requests: [Request]) {
    self.node = node
    self.session = session
    self.first = first
    self.requests = requests
  }

  init(message: ArraySlice<UInt8>) throws(MalformedMessage) {
    self.init(node: 0, session: 0, first: 0, requests: [])
    var reader = ProtobufReader(message)
    while let field = try reader.next() {
      switch field.number {
      case 1: node = try field.value.number
      case 2: session = try field.value.number
      case 3: first = try field.value.number
      case DatastoreEntry.firstKind: requests.append(Request(kind: nil, bytes: []))
      default:
        guard
          let number = UInt8(exactly: field.number - min(field.number, DatastoreEntry.firstKind)),
          let kind = RequestKind(rawValue: number)
        else { throw MalformedMessage("an entry has the unknown request \(field.number)") }
        requests.append(Request(kind: kind, bytes: try field.value.bytes))
      }
    }
  }
}
