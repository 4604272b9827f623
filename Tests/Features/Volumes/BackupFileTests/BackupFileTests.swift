import Basics
import Foundation
import Testing

@testable import Membership
@testable import Platform
@testable import muster

@Suite struct BackupFileTests {
  private static let blocks = ["first secret", "second secret", "third"].map { Array($0.utf8) }

  private static let digits = String(repeating: "a", count: 64)

  private func key(_ text: String = digits) throws -> BackupSecret {
    try BackupSecret(Array(text.utf8), origin: "the key")
  }

  /// Returns the encrypted blocks of a part, and its end.
  private func written(copies: Int = 1) async throws -> [[UInt8]] {
    var output: [[UInt8]] = []
    let writer = try BackupWriter(try key().forWriting()) { output.append($0) }
    for _ in 0..<copies { try await writer.write("part") { try Self.blocks.forEach($0) } }
    return output
  }

  private func read(
    _ file: some Sequence<UInt8>, key text: String = digits
  ) throws -> (blocks: [[UInt8]], isComplete: Bool) {
    let url = FileManager.default.temporaryDirectory.appending(path: UUID().uuidString)
    try Data(file).write(to: url)
    defer { try? FileManager.default.removeItem(at: url) }
    let reader = try BackupReader(url.path) { try key(text) }
    var blocks: [[UInt8]] = []
    try reader.read("part") { blocks.append($0) }
    return (blocks, reader.index.isComplete("part"))
  }

  @Test("Any changed or lost byte is noticed, and costs only its block")
  func damage() async throws {
    let file = try await written()
    for number in file.indices {
      let others = Self.blocks.enumerated().filter { $0.offset != number }.map(\.element)
      for place in file[number].indices {
        var changed = file
        var shorter = file
        changed[number][place] ^= 1
        shorter[number].remove(at: place)
        // At its ends, a block may get the same byte from its neighbour.
        let isInside = place > 0 && place < file[number].count - 8
        for damaged in isInside ? [changed, shorter] : [changed] {
          let found = try read(damaged.joined())
          try #require(found.blocks == others && !found.isComplete, "\(number), \(place)")
        }
      }
    }
  }

  @Test("Two damaged copies complete each other; a block of another backup does not")
  func copies() async throws {
    var file = try await written(copies: 2)
    file[0] = []
    file[3] = []
    file[5] = []
    let found = try read(file.joined())
    #expect(found.blocks == Self.blocks && found.isComplete)
    file[4] = try await written()[0]
    #expect(try !read(file.joined()).isComplete)
  }

  @Test("Nothing can be read without the key, and a wrong key is not taken for damage")
  func secrecy() async throws {
    let file = Array(try await written().joined())
    for word in ["secret", "part"] { #expect(file.firstRange(of: Array(word.utf8)) == nil) }
    let wrong = #expect(throws: Failure.self) { try read(file, key: "another secret") }
    let cut = #expect(throws: Failure.self) { try read(file.prefix(20)) }
    #expect(wrong?.exitCode == .identity && cut?.exitCode == .damaged)
  }

  @Test("A recorded backup stays readable with its passphrase")
  func recorded() throws {
    let path = FileSystem.parent(of: #filePath) + "/../../../../Fixtures/backups/format-1.backup"
    let backup = try CheckedBackup(path) {
      try BackupSecret(Array("only for this test\r\n".utf8), origin: "the passphrase")
    }
    #expect(backup.losses.isEmpty && backup.manifest.hasObjects)
  }

  @Test("A secret opens its backups after an editor or another keyboard")
  func copiesOfSecret() throws {
    for secret in [Self.digits, "gr\u{fc}ne \u{c4}pfel, s\u{fc}\u{df}"] {
      let texts = [
        secret + " \n", "\t" + secret, "\u{feff}\(secret)\r\n",
        secret.replacing("\u{fc}", with: "u\u{308}"),
      ]
      let wide = Array("\u{feff}\(secret)\r\n".utf16)
      let copies =
        texts.map { Array($0.utf8) }
        + [wide, wide.map(\.byteSwapped)].map { $0.flatMap { [UInt8($0 & 255), UInt8($0 >> 8)] } }
      for copy in copies {
        #expect(try BackupSecret(copy, origin: "").normalized == Array(secret.utf8), "\(copy)")
      }
    }
    let random: [UInt8] = [32, 0xc3] + Array(0x80..<0x90) + [32]
    #expect(try BackupSecret(random, origin: "").forWriting() == random)
  }

  @Test("A new backup takes its secret as it is, and refuses one that typing would not give again")
  func newSecrets() throws {
    for secret in [Self.digits, "gr\u{fc}ne\u{a0}\u{c4}pfel, s\u{fc}\u{df}"] {
      #expect(try key("\u{feff}\(secret)\r\n").forWriting() == Array(secret.utf8))
    }
    let wrapped = " \(Self.digits.prefix(60))\n\(Self.digits.suffix(4))\n"
    #expect(try key(wrapped).forWriting() == Array(Self.digits.utf8))
    let wide: [UInt8] = [0xff, 0xfe] + Self.digits.utf8.flatMap { [$0, 0] }
    for flawed in [wide, Array("a long passphrase ".utf8), Array("gru\u{308}ne Birnen".utf8)] {
      let secret = try BackupSecret(flawed, origin: "the key")
      #expect(throws: Failure.self) { try secret.forWriting() }
    }
  }

  @Test("A backup whose key had a blank opens with that key, and with the right one")
  func keyOfEarlierRelease() async throws {
    var file: [UInt8] = []
    let writer = try BackupWriter(Array((Self.digits + " ").utf8)) { file += $0 }
    try await writer.write("part") { try $0([1]) }
    #expect(try read(file).isComplete)
    for flawed in [Self.digits + "\t", " gru\u{308}ne Birnen"] {
      #expect(try key(flawed + "\n").spellings.contains(Array(flawed.utf8)))
    }
  }

  @Test("A restore writes only where backups read")
  func names() {
    #expect(SavedFile(name: "args/kubelet", isExecutable: false).isValid)
    for name in ["", "/etc/passwd", "args/../../x", "argsx", "identity/node.json", "log/data.mdb"] {
      #expect(!SavedFile(name: name, isExecutable: false).isValid, "\(name)")
    }
  }
}
