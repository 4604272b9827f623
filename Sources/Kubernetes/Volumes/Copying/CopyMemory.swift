import FoundationEssentials

/// What a copy has after a pass.
struct CopyMemory {
  /// The checksums of a file's blocks, by their offsets.
  typealias Blocks = [UInt64: UInt64]

  /// One for each entry that needs no copying unless it changes.
  var fingerprints: Set<UInt64> = []
  /// Those of the large files in a copy on another node, by the hashes of their paths.
  var blocks: [UInt64: Blocks] = [:]

  init() {}

  /// Bytes that are cut off say less, but nothing wrong.
  init(_ data: Data) {
    var numbers = [UInt64](repeating: 0, count: data.count / 8)
    numbers.withUnsafeMutableBytes { _ = data.copyBytes(to: $0) }
    let count = Int(clamping: numbers.first ?? 0)
    fingerprints = Set(numbers.dropFirst().prefix(count))
    var rest = numbers.dropFirst().dropFirst(count)
    while let path = rest.popFirst(), let offset = rest.popFirst(), let sum = rest.popFirst() {
      blocks[path, default: [:]][offset] = sum
    }
  }

  var data: Data {
    var numbers = [UInt64(fingerprints.count)] + fingerprints
    for (path, sums) in blocks { numbers += sums.flatMap { [path, $0, $1] } }
    return numbers.withUnsafeBytes { Data($0) }
  }
}
