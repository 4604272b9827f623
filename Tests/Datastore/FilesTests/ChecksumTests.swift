import Platform
import Raft
import Testing

@Suite struct ChecksumTests {
  @Test("The checksum is CRC-32 at every length and alignment, and goes on from an earlier one")
  func definition() {
    var random = SplitMix64(seed: 1)
    let bytes = (0..<300).map { _ in UInt8.random(in: 0...255, using: &random) }
    var state = UInt32.max
    for end in bytes.indices {
      state ^= UInt32(bytes[end])
      for _ in 0..<8 { state = state & 1 == 1 ? state >> 1 ^ 0xEDB8_8320 : state >> 1 }
      let start = Zlib.checksum(bytes.span.extracting(..<(end % 7)))
      let whole = Zlib.checksum(bytes.span.extracting((end % 7)...end), after: start)
      #expect(whole == ~state, "\(end + 1) bytes")
    }
    #expect(Zlib.checksum(bytes.span.extracting(..<0), after: 7) == 7)
  }
}
