// What control-plane nodes send each other for the datastore. Format: Protocol Buffers.
//
//     message Frame {
//       uint32 group = 1;  // always 1
//       RaftMessage raft = 2;
//       SnapshotPart part = 3;
//       SnapshotReceipt receipt = 4;
//       Note note = 5;  // after an empty receipt, which is all that 0.2.0 reads, and ignores
//     }

import Datastore
package import Raft

/// A message of the datastore between two nodes.
package enum DatastoreFrame: Equatable, Sendable {
  case raft(Message)
  case part(SnapshotPart)
  case receipt(SnapshotReceipt)
  case note(DatastoreNote)

  /// The group of these frames on the links. 0 is the membership.
  package static let group: UInt8 = 1

  /// A piece of the records' file, for a node that needs more than the log has.
  package struct SnapshotPart: Equatable, Sendable {
    /// Differs for each transfer.
    package var transfer: UInt64
    /// The sender's term.
    package var term: Term
    package var size: UInt64
    package var offset: UInt64
    package var bytes: ArraySlice<UInt8>

    package init(
      transfer: UInt64, term: Term, size: UInt64, offset: UInt64, bytes: ArraySlice<UInt8>
    ) {
      self.transfer = transfer
      self.term = term
      self.size = size
      self.offset = offset
      self.bytes = bytes
    }
  }

  /// How much of a transfer has arrived.
  package struct SnapshotReceipt: Equatable, Sendable {
    package var transfer: UInt64
    package var received: UInt64
    /// Whether the receiver gave up.
    package var hasFailed = false

    package init(transfer: UInt64, received: UInt64, hasFailed: Bool = false) {
      self.transfer = transfer
      self.received = received
      self.hasFailed = hasFailed
    }
  }

  package func encoded() -> [UInt8] {
    var writer = ProtobufWriter()
    writer.add(1, UInt64(Self.group))
    switch self {
    case .raft(let message): writer.addMessage(2, encoded: message.encoded()[...])
    case .part(let part):
      writer.reserveCapacity(part.bytes.count + 64)
      writer.addMessage(3) {
        $0.add(1, part.transfer)
        $0.add(2, part.term)
        $0.add(3, part.size)
        $0.add(4, part.offset)
        $0.add(5, part.bytes.span)
      }
    case .receipt(let receipt):
      writer.addMessage(4) {
        $0.add(1, receipt.transfer)
        $0.add(2, receipt.received)
        $0.add(3, receipt.hasFailed)
      }
    case .note(let note):
      writer.addMessage(4, encoded: [])
      writer.addMessage(5) { note.write(to: &$0) }
    }
    return writer.bytes
  }

  package init(decoding bytes: [UInt8]) throws {
    var reader = ProtobufReader(bytes[...])
    var frame: DatastoreFrame?
    while let field = try reader.next() {
      switch field.number {
      case 1:
        guard try field.value.number == Self.group else {
          throw MalformedMessage("a frame of another group")
        }
      case 2: frame = .raft(try Message(decoding: try field.value.array))
      case 3: frame = .part(try SnapshotPart(message: try field.value.bytes))
      case 4: frame = .receipt(try SnapshotReceipt(message: try field.value.bytes))
      case 5: frame = .note(try DatastoreNote(message: try field.value.bytes))
      default: break
      }
    }
    guard let frame else { throw MalformedMessage("an empty frame") }
    self = frame
  }
}

extension DatastoreFrame.SnapshotPart {
  fileprivate init(message: ArraySlice<UInt8>) throws(MalformedMessage) {
    self.init(transfer: 0, term: 0, size: 0, offset: 0, bytes: [])
    var reader = ProtobufReader(message)
    while let field = try reader.next() {
      switch field.number {
      case 1: transfer = try field.value.number
      case 2: term = try field.value.number
      case 3: size = try field.value.number
      case 4: offset = try field.value.number
      case 5: bytes = try field.value.bytes
      default: break
      }
    }
  }
}

extension DatastoreFrame.SnapshotReceipt {
  fileprivate init(message: ArraySlice<UInt8>) throws(MalformedMessage) {
    self.init(transfer: 0, received: 0)
    var reader = ProtobufReader(message)
    while let field = try reader.next() {
      switch field.number {
      case 1: transfer = try field.value.number
      case 2: received = try field.value.number
      case 3: hasFailed = try field.value.bool
      default: break
      }
    }
  }
}
