import Basics
import CLinux
import Crypto
import FoundationEssentials
import Glibc
import Membership
import Platform

/// A digest of what a move keeps beside the contents: names, kinds, owners, modes, sizes and times
/// of files, targets of links, and attributes. It is the same on any file system, in whichever
/// order that lists files.
package struct DirectoryDigest {
  /// The limit of Linux for an attribute, and for the list of their names.
  private static let attributeLimit = 1 << 16

  private var sum = [UInt8](repeating: 0, count: SHA256.byteCount)
  private var value = [UInt8](repeating: 0, count: attributeLimit)
  private var names = [CChar](repeating: 0, count: attributeLimit)

  /// Has `muster digest-folder` compute it, so that the agent's threads and memory stay free.
  package static func inChild(of directory: String) async throws -> String {
    let words = [ChildProcess.muster, "digest-folder", directory]
    let output = try await LocalMachine.attempt(words, .bulk())
    guard output.code == 0, let digest = output.lines.last(where: { $0.allSatisfy(\.isHexDigit) })
    else {
      throw Failure("\(directory) cannot be verified: \(output.summary)")
    }
    return String(digest)
  }

  /// Reads the whole directory, and follows no link in it. Sockets are left out, as in a move.
  package static func of(_ directory: String) throws -> String {
    var ends: [Int32] = [0, 0]
    guard pipe(&ends) == 0 else { throw Failure.system("run", "find") }
    for end in ends { _ = fcntl(end, F_SETFD, FD_CLOEXEC) }
    // Two fields for each entry. A name is any bytes, which find passes on as they are.
    let words =
      ["find", "-H", directory, "-xdev", "-type", "s", "-o", "-type", "f"]
      + ["-printf", #"%P\0f %m %U %G %s %Ts\0"#, "-o", "-printf", #"%P\0%y %m %U %G %l\0"#]
    let child = ChildProcess.start(
      "find", words, environment: [ChildProcess.searchPath], output: ends[1])
    close(ends[1])
    var digest = DirectoryDigest()
    let reading = Result { try digest.add(entriesFrom: ends[0], in: Array((directory + "/").utf8)) }
    close(ends[0])
    let status = child.map(ChildProcess.wait)
    try reading.get()
    guard status == 0 else { throw Failure("cannot list \(directory)") }
    return hex(digest.sum)
  }

  private mutating func add(entriesFrom list: Int32, in directory: [UInt8]) throws {
    var rest: [UInt8] = []
    while true {
      guard let more = FileSystem.read(list, limit: 1 << 16) else {
        throw Failure.system("read from", "find")
      }
      if more.isEmpty { return }
      var fields = (rest + more).split(separator: 0, omittingEmptySubsequences: false)[...]
      while fields.count > 2, let name = fields.popFirst(), let facts = fields.popFirst() {
        var hash = SHA256()
        hash.update(data: name + [0] + facts + [0])
        let path = (directory + name + [0]).map { CChar(truncatingIfNeeded: $0) }
        try addAttributes(of: path, to: &hash)
        for (place, byte) in hash.finalize().enumerated() { sum[place] ^= byte }
      }
      rest = Array(fields.joined(separator: [0]))
    }
  }

  private mutating func addAttributes(of path: [CChar], to hash: inout SHA256) throws {
    let count = llistxattr(path, &names, Self.attributeLimit)
    guard count >= 0 || errno == ENOTSUP else { throw Self.failure(of: path) }
    let listed = names.prefix(max(0, count)).split(separator: 0)
    for name in listed.sorted(by: { $0.lexicographicallyPrecedes($1) }) {
      let text = name.map { UInt8(truncatingIfNeeded: $0) }
      guard !text.elementsEqual("security.selinux".utf8) else { continue }
      // XFS lists each ACL under a second name.
      guard !OpenDirectory.isAlias(Array(name)) else { continue }
      let size = lgetxattr(path, Array(name) + [0], &value, Self.attributeLimit)
      guard size >= 0 else { throw Self.failure(of: path) }
      hash.update(data: text)
      hash.update(data: Array("\0\(size)\0".utf8))
      hash.update(data: value[..<size])
    }
  }

  /// Poly1305 with a known key finds accidental damage. It is several times as fast as SHA-256 on a
  /// processor that has no instructions for that.
  static func checksum(of bytes: some DataProtocol) throws -> Data {
    let key = SymmetricKey(data: Data(count: 32))
    let nonce = try ChaChaPoly.Nonce(data: Data(count: 12))
    return try ChaChaPoly.seal(Data(), using: key, nonce: nonce, authenticating: bytes).tag
  }

  private static func failure(of path: [CChar]) -> Failure {
    let bytes = path.dropLast().map { UInt8(truncatingIfNeeded: $0) }
    return .system("read", escapedForDisplay(String(decoding: bytes, as: UTF8.self)))
  }
}
