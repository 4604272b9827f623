import Datastore
import Raft
import Testing

/// A record as clients get it.
struct SentRecord: Equatable {
  var key: [UInt8] = []
  var value: [UInt8] = []
  var numbers: [UInt64: UInt64] = [:]

  init(_ message: ArraySlice<UInt8>) throws {
    var reader = ProtobufReader(message)
    while let field = try reader.next() {
      switch field.number {
      case 1: key = try field.value.array
      case 5: value = try field.value.array
      default: numbers[field.number] = try field.value.number
      }
    }
  }
}

@Suite struct ProtobufTests {
  @Test("Numbers, texts, bytes and messages survive")
  func values() throws {
    let numbers: [UInt64] = [1, 127, 128, 16_383, 16_384, 1 << 35, 1 << 63, .max]
    let texts = [
      "a", "ä", String(repeating: "x", count: 127), String(repeating: "y", count: 20_000),
    ]
    var writer = ProtobufWriter()
    for number in numbers { writer.add(1, number) }
    writer.add(2, -5 as Int64)
    writer.add(3, true)
    for text in texts { writer.add(1 << 28, text) }
    writer.addMessage(5) { inner in
      inner.add(1, 7 as UInt64)
      inner.addMessage(2) { _ in }
    }
    writer.addMessage(6, encoded: [])

    var reader = ProtobufReader(writer.bytes[...])
    for number in numbers { #expect(try reader.next()?.value.number == number) }
    #expect(try reader.next()?.value.signed == -5)
    #expect(try reader.next()?.value.bool == true)
    for text in texts {
      let field = try #require(try reader.next())
      #expect(field.number == 1 << 28)
      #expect(try field.value.array == Array(text.utf8))
    }
    var inner = ProtobufReader(try #require(try reader.next()).value.bytes)
    #expect(try inner.next()?.value.number == 7)
    #expect(try inner.next()?.value.array == [])
    #expect(try inner.next() == nil)
    #expect(try reader.next()?.value.array == [])
    #expect(try reader.next() == nil)
  }

  @Test("Fields with the default value are left out")
  func defaults() {
    var writer = ProtobufWriter()
    writer.add(1, 0 as UInt64)
    writer.add(2, false)
    writer.add(3, "")
    #expect(writer.bytes == [])
  }

  @Test("Records of all sizes survive, one after another")
  func records() throws {
    var random = SplitMix64(seed: 1)
    func number() -> UInt64 { random.next() >> UInt64.random(in: 0...63, using: &random) }
    let records = (0..<500).map { _ in
      Record(
        fields: RecordFields(
          id: RecordID(number()), created: number(), version: number(),
          lease: LeaseID(bitPattern: number()), previous: nil),
        key: [UInt8](repeating: 1, count: Int(number() % 300)),
        value: [UInt8](repeating: 2, count: Int(number() % 20_000))[...])
    }
    var writer = ProtobufWriter()
    for record in records { writer.addRecord(2, record) }
    var reader = ProtobufReader(writer.bytes[...])
    for record in records {
      let sent = try SentRecord(try #require(try reader.next()).value.bytes)
      #expect(sent.key == record.key && sent.value[...] == record.value)
      let fields = record.fields
      let numbers: [UInt64: UInt64] = [
        2: fields.created, 3: fields.id.revision, 4: fields.version,
        6: UInt64(bitPattern: fields.lease),
      ]
      #expect(sent.numbers == numbers.filter { $0.value != 0 })
    }
    #expect(try reader.next() == nil)
  }

  @Test(
    "Malformed messages are refused",
    arguments: [
      [0x08], [0x08, 0x80], [0x00, 0x01], [0x0a, 0x02, 0x61], [0x09, 1, 2, 3], [0x0d, 1, 2],
      [0x0b], [0x0c], [0x0f, 1], [0x08] + [UInt8](repeating: 0x80, count: 10) + [0],
      [0x0a] + [UInt8](repeating: 0xff, count: 9) + [1],
    ] as [[UInt8]])
  func malformed(bytes: [UInt8]) {
    #expect(throws: MalformedMessage.self) {
      var reader = ProtobufReader(bytes[...])
      while try reader.next() != nil {}
    }
  }

  @Test("A value of the wrong type is refused")
  func wrongType() throws {
    var reader = ProtobufReader([0x08, 1, 0x0a, 1, 65])
    let number = try #require(try reader.next())
    let bytes = try #require(try reader.next())
    #expect(throws: MalformedMessage.self) { try number.value.bytes }
    #expect(throws: MalformedMessage.self) { try bytes.value.number }
  }
}
