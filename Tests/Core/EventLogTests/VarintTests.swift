import Basics
import Testing

@Suite("Numbers of variable length")
struct VarintTests {
  private typealias Outcome = Result<UInt64, Varint.Malformation>

  private static let all: [Varint.Strictness] = [.truncating, .exact, .canonical]
  /// Nine bytes with all 63 bits set.
  private let nineBytes = [UInt8](repeating: 0xff, count: 9)

  /// Reads the bytes from the middle of a buffer, and returns how many were consumed.
  private func read(_ bytes: [UInt8], _ strictness: Varint.Strictness) -> (Outcome, Int) {
    let buffer = [0xff] + bytes + [1]
    var offset = 1
    do {
      let value = try Varint.read(at: &offset, end: 1 + bytes.count, strictness) { buffer[$0] }
      return (.success(value), offset - 1)
    } catch {
      return (.failure(error), offset - 1)
    }
  }

  @Test("The shortest encoding is read, and no byte after it", arguments: all)
  func shortest(strictness: Varint.Strictness) {
    #expect(read([0, 5], strictness) == (.success(0), 1))
    #expect(read([0x7f, 5], strictness) == (.success(127), 1))
    #expect(read([0xac, 2, 5], strictness) == (.success(300), 2))
    #expect(read(nineBytes + [1, 5], strictness) == (.success(.max), 10))
  }

  @Test("A number that does not end before the limit is cut short", arguments: all)
  func cutShort(strictness: Varint.Strictness) {
    for count in 0...9 {
      #expect(read(Array(nineBytes.prefix(count)), strictness) == (.failure(.cutShort), count))
    }
  }

  @Test("No number has an eleventh byte", arguments: all)
  func elevenBytes(strictness: Varint.Strictness) {
    #expect(read(nineBytes + [0x80, 0], strictness) == (.failure(.tooLarge), 10))
  }

  @Test("Only a canonical format refuses an encoding that is longer than necessary")
  func padded() {
    for (bytes, value) in [([0x81, 0], 1), (nineBytes + [0], UInt64.max >> 1)] {
      #expect(read(bytes, .truncating) == (.success(value), bytes.count))
      #expect(read(bytes, .exact) == (.success(value), bytes.count))
      #expect(read(bytes, .canonical) == (.failure(.notShortest), bytes.count))
    }
  }

  @Test("Only a truncating format accepts bits beyond the 64th")
  func excessBits() {
    for last in UInt8(2)...0x7f {
      let value = last.isMultiple(of: 2) ? UInt64.max >> 1 : .max
      #expect(read(nineBytes + [last], .truncating) == (.success(value), 10))
      #expect(read(nineBytes + [last], .exact) == (.failure(.tooLarge), 10))
      #expect(read(nineBytes + [last], .canonical) == (.failure(.tooLarge), 10))
    }
  }
}
