import FoundationEssentials
import Projections

/// What a copy has after a pass.
struct CopyManifest {
  /// For the offset of each block of a file, the checksums of its pages, or one for all of it.
  typealias Blocks = [UInt64: [UInt64]]

  /// One for each entry that needs no copying unless it changes.
  var fingerprints: Set<UInt64> = []
  /// The blocks of the large files in a copy on another node, by the hashes of their paths.
  var blocks: [UInt64: Blocks] = [:]

  init() {}

  /// Bytes that are cut off say less, but nothing wrong.
  init(_ data: Data) {
    var numbers = [UInt64](repeating: 0, count: data.count / 8)
    numbers.withUnsafeMutableBytes { _ = data.copyBytes(to: $0) }
    let count = Int(clamping: numbers.first ?? 0)
    fingerprints = Set(numbers.dropFirst().prefix(count))
    var rest = numbers.dropFirst().dropFirst(count)
    while let path = rest.popFirst(), let offset = rest.popFirst(), let length = rest.popFirst(),
      length <= rest.count
    {
      blocks[path, default: [:]][offset] = Array(rest.prefix(Int(length)))
      rest = rest.dropFirst(Int(length))
    }
  }

  var checksumCount: Int { blocks.values.lazy.flatMap(\.values).reduce(0) { $0 + $1.count } }

  /// Has the next pass compare some shares of the entries with the original. An entry stays in its
  /// share for as long as it does not change.
  mutating func forget(shares: [Int]) {
    guard !shares.isEmpty else { return }
    fingerprints = fingerprints.filter {
      !shares.contains(Int(($0 >> 32) % UInt64(BackupJobContext.shareCount)) + 1)
    }
  }

  var data: Data {
    var numbers = [UInt64(fingerprints.count)] + fingerprints
    for (path, file) in blocks {
      for (offset, sums) in file { numbers += [path, offset, UInt64(sums.count)] + sums }
    }
    return numbers.withUnsafeBytes { Data($0) }
  }
}
