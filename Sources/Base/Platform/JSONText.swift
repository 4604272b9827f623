// Kubernetes takes objects that nest 10,000 deep. Foundation refuses a whole document if any part
// of it nests deeper than 512, and has no way to read one element of a list by itself.

import Basics

/// JSON that is split without being decoded. What is no JSON gives pieces that are none either.
package struct JSONText: Sendable {
  /// What nests deeper is folded.
  private static let depthLimit = 100
  /// Begins a folded value. It is random, so that no user's text is taken for one.
  private static let mark = "(nested JSON \(hex(UInt64.random(in: 0...UInt64.max)))) "
  private static let quote = UInt8(ascii: "\"")
  private static let backslash = UInt8(ascii: "\\")

  package let bytes: ArraySlice<UInt8>

  package init(_ bytes: ArraySlice<UInt8>) { self.bytes = bytes }

  /// Decodes it at any depth. If it is too deep, its deepest parts become strings with their JSON.
  package func decode<Value: Decodable>(_ type: Value.Type) throws(Failure) -> Value {
    do { return try JSON.decode(type, Array(bytes)) } catch { return try JSON.decode(type, folded) }
  }

  /// Encodes a value, with the parts that `decode` has turned into strings as they were.
  package init(encoding value: some Encodable) throws(Failure) {
    let text = JSONText(try JSON.encode(value)[...])
    var unfolded: [UInt8] = []
    var rest = text.bytes
    while let token = Self.takeToken(from: &rest) {
      if token.dropFirst().starts(with: Self.mark.utf8) {
        unfolded += try JSON.decode(String.self, Array(token)).utf8.dropFirst(Self.mark.utf8.count)
      } else {
        unfolded += token
      }
    }
    bytes = unfolded[...]
  }

  /// The elements of an array, or the keys and values of an object in turn.
  package var elements: [JSONText] {
    var elements: [JSONText] = []
    var rest = bytes
    var start: Int?
    var depth = 0
    while let token = Self.takeToken(from: &rest) {
      let isSeparator = token.first == UInt8(ascii: ",") || token.first == UInt8(ascii: ":")
      if depth == 1, isSeparator || Self.step(of: token) < 0 {
        if let start { elements.append(JSONText(bytes[start..<token.startIndex])) }
        start = nil
      } else if depth == 1, start == nil {
        start = token.startIndex
      }
      depth += Self.step(of: token)
    }
    return elements
  }

  /// A field of an object; empty if it is missing.
  package subscript(key: String) -> JSONText {
    var rest = elements[...]
    while let name = rest.popFirst(), let value = rest.popFirst() {
      if name.bytes.starts(with: "\"\(key)\"".utf8) { return value }
    }
    return JSONText([])
  }

  private var folded: [UInt8] {
    var result: [UInt8] = []
    var rest = bytes
    var depth = 0
    while let token = Self.takeToken(from: &rest) {
      let wasDeep = depth > Self.depthLimit
      depth += Self.step(of: token)
      let isDeep = depth > Self.depthLimit
      guard wasDeep || isDeep else {
        result += token
        continue
      }
      if !wasDeep { result += [Self.quote] + Self.mark.utf8 }
      for byte in token {
        if byte == Self.quote || byte == Self.backslash { result.append(Self.backslash) }
        result.append(byte)
      }
      if !isDeep { result.append(Self.quote) }
    }
    return result
  }

  /// Takes a whole string, or else one byte that is no white space.
  private static func takeToken(from rest: inout ArraySlice<UInt8>) -> ArraySlice<UInt8>? {
    guard let start = rest.firstIndex(where: { $0 > UInt8(ascii: " ") }) else { return nil }
    var end = start + 1
    if rest[start] == quote {
      while end < rest.endIndex, rest[end] != quote { end += rest[end] == backslash ? 2 : 1 }
      end = min(end + 1, rest.endIndex)
    }
    defer { rest = rest[end...] }
    return rest[start..<end]
  }

  private static func step(of token: ArraySlice<UInt8>) -> Int {
    switch token.first {
    case UInt8(ascii: "{"), UInt8(ascii: "["): 1
    case UInt8(ascii: "}"), UInt8(ascii: "]"): -1
    default: 0
    }
  }
}
