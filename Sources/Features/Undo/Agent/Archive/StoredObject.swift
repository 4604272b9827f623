// Reads what all objects have in common, without their schemas. An API server stores custom
// resources as JSON, and the others as Protobuf with the metadata in the first field.

import Datastore
import Platform

/// A value of the datastore.
package struct StoredObject: Sendable {
  /// An object whose deletion takes this one along.
  package struct Owner: Decodable, Sendable {
    package var kind: String
    package var name: String
    package var uid: String
    package var controller: Bool?
  }

  /// The metadata, as far as history needs it.
  package struct Metadata: Decodable, Sendable {
    package var uid: String?
    package var generation: Int64?
    package var labels: [String: String]?
    package var annotations: [String: String]?
    package var ownerReferences: [Owner]?
    package var finalizers: [String]?
    var deletionTimestamp: String?
  }

  private struct Head: Decodable {
    var apiVersion: String
    var metadata: Metadata
  }

  private static let protobufStart = Array("k8s\0".utf8)
  private static let encryptedStart = Array("k8s:enc:".utf8)

  package private(set) var apiVersion: String = ""
  package private(set) var metadata: Metadata = .init()
  /// All fields of a built-in kind; empty for JSON.
  package private(set) var message: ProtobufMessage = .init([])

  /// Returns nil if the value is encrypted, or no object.
  package init?(_ value: ArraySlice<UInt8>) {
    guard value.starts(with: Self.protobufStart) else {
      guard Self.isJSON(value), let head = try? JSONText(value).decode(Head.self)
      else { return nil }
      apiVersion = head.apiVersion
      metadata = head.metadata
      return
    }
    let envelope = ProtobufMessage(value.dropFirst(Self.protobufStart.count))
    apiVersion = envelope[1].text(1)
    message = envelope[2]
    let fields = message[1]
    metadata.uid = fields.text(5)
    metadata.generation = fields.number(7).map(Int64.init(truncatingIfNeeded:))
    metadata.deletionTimestamp = fields.all(9).isEmpty ? nil : "set"
    metadata.labels = fields.map(11)
    metadata.annotations = fields.map(12)
    metadata.ownerReferences = fields.all(13).map {
      Owner(kind: $0.text(1), name: $0.text(3), uid: $0.text(4), controller: $0.number(6) == 1)
    }
    metadata.finalizers = fields.texts(14)
  }

  package static func isJSON(_ value: ArraySlice<UInt8>) -> Bool {
    value.first == UInt8(ascii: "{")
  }

  /// Returns the provider and the key that encrypt a value, like `secretbox:v1:name`; else nil.
  package static func encryption(of value: ArraySlice<UInt8>) -> String? {
    guard value.starts(with: encryptedStart) else { return nil }
    let words = value.dropFirst(encryptedStart.count).prefix(256).split(
      separator: UInt8(ascii: ":"))
    return words.prefix(3).map { String(decoding: $0, as: UTF8.self) }.joined(separator: ":")
  }

  package var uid: String { metadata.uid ?? "" }
  package var owners: [Owner] { metadata.ownerReferences ?? [] }
  /// Whether its deletion has begun.
  package var isEnding: Bool { metadata.deletionTimestamp != nil }
  package var hasController: Bool { owners.contains { $0.controller == true } }
}

/// A Protobuf message whose schema is not known. Whatever cannot be read counts as missing.
package struct ProtobufMessage: Sendable {
  package let bytes: ArraySlice<UInt8>

  package init(_ bytes: ArraySlice<UInt8>) { self.bytes = bytes }

  private func values(_ number: UInt64) -> [ProtobufReader.Value] {
    var reader = ProtobufReader(bytes)
    var values: [ProtobufReader.Value] = []
    while let field = try? reader.next() {
      if field.number == number { values.append(field.value) }
    }
    return values
  }

  package func has(_ number: UInt64) -> Bool { !values(number).isEmpty }

  /// Returns the messages of a repeated field.
  package func all(_ number: UInt64) -> [ProtobufMessage] {
    values(number).compactMap { if case .bytes(let bytes) = $0 { Self(bytes) } else { nil } }
  }

  package subscript(number: UInt64) -> ProtobufMessage { all(number).last ?? Self([]) }

  package func texts(_ number: UInt64) -> [String] {
    all(number).map { String(decoding: $0.bytes, as: UTF8.self) }
  }

  package func text(_ number: UInt64) -> String { texts(number).last ?? "" }

  /// Returns nil for 0, too.
  package func number(_ number: UInt64) -> UInt64? {
    if case .number(let value) = values(number).last, value != 0 { value } else { nil }
  }

  func map(_ number: UInt64) -> [String: String] {
    Dictionary(all(number).map { ($0.text(1), $0.text(2)) }) { _, last in last }
  }
}
