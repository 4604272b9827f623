// Decoders check every field of bytes from outside. They throw one of these errors, never trap, and
// never make up a missing value.

import SwiftProtobuf

/// The reason why bytes cannot be decoded.
package enum MalformedData: Error, Equatable, Sendable, CustomStringConvertible {
  /// The bytes are not Protobuf, are cut short, or have text that is not UTF-8.
  case notProtobuf
  /// A required field is missing. It is named as in the `.proto` files.
  case missing(String)
  /// A field has an invalid value, and why.
  case invalid(String, why: String)
  /// A newer version wrote this kind of event, given by its number in the catalogue. The log cannot
  /// be applied without it.
  case unknownEvent(Int)

  package var description: String {
    switch self {
    case .notProtobuf: "not a Protobuf message, or cut short"
    case .missing(let field): "\(field) is missing"
    case .invalid(let field, let why): "\(field) \(why)"
    case .unknownEvent(let number):
      "event kind \(number) is not known to this version: a newer one wrote it"
    }
  }
}

/// Returns a message's bytes. Proto3 messages without maps have equal bytes for equal values.
func serialized(_ message: some SwiftProtobuf.Message) -> [UInt8] {
  do {
    return try message.serializedBytes()
  } catch {
    // Proto3 messages have no required fields, so only a message above 2 GiB can fail.
    preconditionFailure("cannot serialize \(type(of: message)): \(error)")
  }
}

extension SwiftProtobuf.Message {
  init(parsing bytes: [UInt8]) throws(MalformedData) {
    do {
      try self.init(serializedBytes: bytes)
    } catch {
      throw .notProtobuf
    }
  }
}
