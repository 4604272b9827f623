import FoundationEssentials

/// The JSON format of all files and answers of the agent: sorted keys, unescaped slashes.
package enum JSON {
  package static func encode(_ value: some Encodable, pretty: Bool = false) throws(Failure)
    -> [UInt8]
  {
    let encoder = JSONEncoder()
    encoder.outputFormatting =
      pretty
      ? [.sortedKeys, .withoutEscapingSlashes, .prettyPrinted]
      : [.sortedKeys, .withoutEscapingSlashes]
    do {
      return Array(try encoder.encode(value))
    } catch {
      throw Failure("cannot write \(type(of: value)) as JSON: \(error)")
    }
  }

  package static func decode<T: Decodable>(_ type: T.Type, _ bytes: [UInt8]) throws(Failure) -> T {
    do {
      return try JSONDecoder().decode(type, from: Data(bytes))
    } catch {
      throw Failure("cannot read \(type) from JSON: \(error)")
    }
  }
}
