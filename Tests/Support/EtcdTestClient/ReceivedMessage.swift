// Reads what a server of etcd's API sends.

package import Datastore

/// A message from a server, whose fields are read by their number.
package struct ReceivedMessage: Sendable {
  private var numbers: [UInt64: UInt64] = [:]
  private var parts: [UInt64: [ArraySlice<UInt8>]] = [:]

  package init(_ bytes: ArraySlice<UInt8>) throws {
    var reader = ProtobufReader(bytes)
    while let field = try reader.next() {
      switch field.value {
      case .number(let number): numbers[field.number] = number
      case .bytes(let part): parts[field.number, default: []].append(part)
      }
    }
  }

  /// Returns a number; 0 if there is none.
  package func number(_ field: UInt64) -> UInt64 { numbers[field] ?? 0 }

  /// Returns bytes or a text; empty if there is none.
  package func bytes(_ field: UInt64) -> ArraySlice<UInt8> { parts[field]?.last ?? [] }

  package func text(_ field: UInt64) -> String { String(decoding: bytes(field), as: UTF8.self) }

  /// Returns the messages in a field, of which there may be any number.
  package func messages(_ field: UInt64) throws -> [ReceivedMessage] {
    try (parts[field] ?? []).map { try ReceivedMessage($0) }
  }

  /// The revision in the header of an answer.
  package var revision: Revision { get throws { try messages(1).first?.number(3) ?? 0 } }

  /// A record (`KeyValue`) as text: `key=value created/modified/version`, or
  /// `key deleted modified`.
  package var record: String {
    number(4) == 0
      ? "\(text(1)) deleted \(number(3))"
      : "\(text(1))=\(text(5)) \(number(2))/\(number(3))/\(number(4))"
  }
}
