import Glibc
import Platform
package import Raft

/// The content of the vote file: values that a node must never forget, stored a second time outside
/// LMDB. One flipped bit in a meta page of LMDB silently undoes the last commit, and a voter that
/// forgets its vote may vote twice.
package struct VoteFile: Equatable, Sendable, CustomStringConvertible {
  package var term: Term
  package var vote: PeerID
  /// An index that the log had reached.
  package var commit: Index
  package var boot: UInt64

  package init(_ state: HardState, boot: UInt64) {
    term = state.term
    vote = state.vote
    commit = state.commit
    self.boot = boot
  }

  package init(term: Term, vote: PeerID, commit: Index, boot: UInt64) {
    self.term = term
    self.vote = vote
    self.commit = commit
    self.boot = boot
  }

  package var description: String {
    "term \(term), vote \(vote == 0 ? "for nobody" : "for \(hex(vote))"), committed \(commit), "
      + "boot \(boot)"
  }
}

/// A difference between log and vote file, found at opening. The log adopts the higher values.
package enum StartupFinding: Equatable, Sendable, CustomStringConvertible {
  /// The vote file was missing or unreadable, and was created again.
  case voteFileMissing
  /// The process died after it wrote the log and before it wrote the vote file. Nothing was lost.
  case voteFileBehind(log: VoteFile, voteFile: VoteFile)
  /// The log lacks something that was durable: it was rolled back, restored or damaged. The node
  /// must not vote until it has all entries again that it acknowledged to its peers. Every opening
  /// finds this until a write `settlesFindings`.
  case logBehind(log: VoteFile, voteFile: VoteFile, lastIndex: Index)

  /// The last index that the node is known to have had, if the log is behind; else nil.
  package var lostUpTo: Index? {
    if case .logBehind(let log, let voteFile, _) = self { return max(log.commit, voteFile.commit) }
    return nil
  }

  package var description: String {
    switch self {
    case .voteFileMissing: "the votes file was missing or unreadable; it was created again"
    case .voteFileBehind(let log, let voteFile):
      "the votes file was behind, as after a crash, and nothing is lost: \(log) in the log, "
        + "\(voteFile) in the file"
    case .logBehind(let log, let voteFile, let last):
      "the log lacks entries or votes that were durable, as after restoring an old copy: it ends "
        + "at \(last) with \(log), the votes file has \(voteFile). This node does not vote until "
        + "it has caught up"
    }
  }

  /// Whether this node may have forgotten a vote or entries that it acknowledged.
  package var isLogBehind: Bool {
    if case .logBehind = self { return true }
    return false
  }
}

/// The open vote file. Its two slots are written in turn, so that one is always whole. A slot has
/// "MUSTERW1", then sequence, term, vote, commit and boot number (8 bytes each, big-endian), then
/// the CRC-32 of all that.
final class VoteFileHandle: Sendable {
  private static let magic = Array("MUSTERW1".utf8)
  private static let slotSize = 4096
  private static let recordSize = 8 + 5 * 8 + 4

  private let path: String
  private let descriptor: Int32

  /// Returns the content of a new file.
  static func initial(_ voteFile: VoteFile) -> [UInt8] {
    var bytes = encode(voteFile, sequence: 1)
    bytes += [UInt8](repeating: 0, count: 2 * slotSize - bytes.count)
    return bytes
  }

  /// Opens the file, or creates it if it is missing.
  init(path: String) throws(LogError) {
    self.path = path
    descriptor = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0o600)
    guard descriptor >= 0 else { throw .system("open", path) }
    let code = posix_fallocate(descriptor, 0, off_t(2 * Self.slotSize))
    guard code == 0 else {
      close(descriptor)
      errno = code
      throw .system("allocate", path)
    }
  }

  deinit { close(descriptor) }

  /// Returns the newest whole slot, with its sequence number; nil if there is none.
  func newest() throws(LogError) -> (sequence: UInt64, voteFile: VoteFile)? {
    try Self.newest(descriptor, path)
  }

  /// Returns the newest whole slot of a file that is only read; nil also if the file is missing.
  static func read(_ path: String) throws(LogError) -> (sequence: UInt64, voteFile: VoteFile)? {
    let descriptor = open(path, O_RDONLY | O_CLOEXEC)
    if descriptor < 0, errno == ENOENT { return nil }
    guard descriptor >= 0 else { throw .system("open", path) }
    defer { close(descriptor) }
    return try newest(descriptor, path)
  }

  private static func newest(
    _ descriptor: Int32, _ path: String
  ) throws(LogError) -> (sequence: UInt64, voteFile: VoteFile)? {
    var newest: (sequence: UInt64, voteFile: VoteFile)?
    for slot in 0..<2 {
      var buffer = [UInt8](repeating: 0, count: recordSize)
      let count = pread(descriptor, &buffer, buffer.count, off_t(slot * slotSize))
      guard count >= 0 else { throw .system("read", path) }
      if let found = decode(buffer), found.sequence > newest?.sequence ?? 0 {
        newest = found
      }
    }
    return newest
  }

  /// Overwrites the older slot and waits for the disk.
  func write(_ voteFile: VoteFile, sequence: UInt64) throws(LogError) {
    let bytes = Self.encode(voteFile, sequence: sequence)
    let offset = off_t((sequence + 1) % 2) * off_t(Self.slotSize)
    guard pwrite(descriptor, bytes, bytes.count, offset) == bytes.count,
      fdatasync(descriptor) == 0
    else {
      let code = errno
      throw LogError(
        .syncFailed, operation: "write", subject: path, code: code,
        text: String(cString: strerror(code)))
    }
  }

  private static func encode(_ voteFile: VoteFile, sequence: UInt64) -> [UInt8] {
    var bytes = magic
    for number in [sequence, voteFile.term, voteFile.vote, voteFile.commit, voteFile.boot] {
      bytes.append(bigEndian: number)
    }
    bytes.append(bigEndian: Zlib.checksum(bytes[...]))
    return bytes
  }

  private static func decode(_ bytes: [UInt8]) -> (sequence: UInt64, voteFile: VoteFile)? {
    let body = Array(bytes.dropLast(4))
    guard bytes.starts(with: magic) else { return nil }
    var check: [UInt8] = []
    check.append(bigEndian: Zlib.checksum(body[...]))
    guard bytes.suffix(4) == check[...] else { return nil }
    let numbers = (0..<5).map { field in
      body[(8 + 8 * field)..<(16 + 8 * field)].reduce(UInt64(0)) { $0 << 8 | UInt64($1) }
    }
    return (
      numbers[0],
      VoteFile(term: numbers[1], vote: numbers[2], commit: numbers[3], boot: numbers[4])
    )
  }
}
