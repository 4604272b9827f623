import Platform
import Raft

/// The keys of the table `meta`.
enum MetaKey {
  static let identity = Array("identity".utf8)
  static let base = Array("base".utf8)
  static let hard = Array("hard".utf8)
  static let boot = Array("boot".utf8)
  static let behind = Array("behind".utf8)
  static let newest = Array("newest".utf8)
  static func fact(_ name: String) -> [UInt8] { Array("fact/\(name)".utf8) }
}

/// The values of the table `meta`.
enum MetaCoding {
  static func bytes(_ base: LogBase) -> [UInt8] {
    [UInt8](bigEndian: base.index) + [UInt8](bigEndian: base.term) + base.chainHash.bytes
  }

  static func base(_ value: Span<UInt8>) -> LogBase? {
    guard value.count == 48, let index = value.bigEndian64(at: 0), index < .max,
      let term = value.bigEndian64(at: 8), let hash = ChainHash(bytes: value.bytes(from: 16))
    else { return nil }
    return LogBase(index: index, term: term, chainHash: hash)
  }

  static func bytes(_ state: HardState) -> [UInt8] {
    [UInt8](bigEndian: state.term) + [UInt8](bigEndian: state.vote)
      + [UInt8](bigEndian: state.commit)
  }

  static func hardState(_ value: Span<UInt8>) -> HardState? {
    guard value.count == 24, let term = value.bigEndian64(at: 0),
      let vote = value.bigEndian64(at: 8), let commit = value.bigEndian64(at: 16)
    else { return nil }
    return HardState(term: term, vote: vote, commit: commit)
  }

  /// Encodes a `logBehind` finding; empty for any other.
  static func bytes(_ finding: StartupFinding) -> [UInt8] {
    guard case .logBehind(let log, let voteFile, let lastIndex) = finding else { return [] }
    let numbers = [
      log.term, log.vote, log.commit, log.boot, voteFile.term, voteFile.vote, voteFile.commit,
      voteFile.boot, lastIndex,
    ]
    return numbers.flatMap { [UInt8](bigEndian: $0) }
  }

  static func finding(_ value: Span<UInt8>) -> StartupFinding? {
    var numbers: [UInt64] = []
    for field in 0..<9 {
      guard let number = value.bigEndian64(at: 8 * field) else { return nil }
      numbers.append(number)
    }
    return .logBehind(
      log: VoteFile(term: numbers[0], vote: numbers[1], commit: numbers[2], boot: numbers[3]),
      voteFile: VoteFile(term: numbers[4], vote: numbers[5], commit: numbers[6], boot: numbers[7]),
      lastIndex: numbers[8])
  }
}
