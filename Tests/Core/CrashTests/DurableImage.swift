import Foundation
import Raft

/// A program's request to its disk, as recorded by `Shim/disk.c`.
struct DiskRequest {
  enum Kind: UInt64 {
    case write = 1
    /// A write that is durable when it returns (O_DSYNC).
    case durableWrite, sync, allocate, truncate, output
  }
  var kind: Kind
  var file: Int
  var offset: Int
  var bytes: Data

  /// Reads the requests of a trace, except for an incomplete last one.
  static func read(_ path: String) throws -> [DiskRequest] {
    let data = try Data(contentsOf: URL(fileURLWithPath: path))
    var requests: [DiskRequest] = []
    var at = 0
    while at + 32 <= data.count {
      let numbers = data[at..<at + 32].withUnsafeBytes { raw in
        (0..<4).map { raw.loadUnaligned(fromByteOffset: 8 * $0, as: UInt64.self) }
      }
      let length = Int(numbers[3])
      guard let kind = Kind(rawValue: numbers[0]), at + 32 + length <= data.count else { break }
      requests.append(
        DiskRequest(
          kind: kind, file: Int(numbers[1]), offset: Int(numbers[2]),
          bytes: data.subdata(in: at + 32..<at + 32 + length)))
      at += 32 + length
    }
    return requests
  }
}

/// The content of a disk after a power failure: everything that was synced, and a random part of
/// the rest, down to single sectors.
struct DurableImage {
  /// The files of the event log and of the datastore, by their numbers in `Shim/disk.c`.
  static let eventLog = ["data.mdb", "votes", "journal"]
  static let datastore = ["data.mdb", "log-1"]
  private static let sector = 512

  private let names: [String]
  private var durable: [Data]
  /// The requests that are not synced, in order, by file.
  private var pending: [[DiskRequest]]

  /// Reads the files of a log, which count as durable.
  init(of directory: String, names: [String] = eventLog) throws {
    self.names = names
    pending = names.map { _ in [] }
    durable = try names.map {
      try Data(contentsOf: URL(fileURLWithPath: "\(directory)/\($0)"))
    }
  }

  mutating func take(_ request: DiskRequest) {
    switch request.kind {
    case .output: break
    case .write, .allocate, .truncate: pending[request.file].append(request)
    case .durableWrite:
      apply(request)
      // Repeated later, because it must win over older writes that are synced after it.
      pending[request.file].append(request)
    case .sync:
      for request in pending[request.file] { apply(request) }
      pending[request.file] = []
    }
  }

  private mutating func apply(_ request: DiskRequest) {
    let file = request.file
    let offset = request.offset
    switch request.kind {
    case .write, .durableWrite:
      extend(file, to: offset + request.bytes.count)
      durable[file].replaceSubrange(offset..<offset + request.bytes.count, with: request.bytes)
    case .allocate: extend(file, to: offset)
    case .truncate:
      extend(file, to: offset)
      durable[file] = durable[file].prefix(offset)
    case .sync, .output: break
    }
  }

  private mutating func extend(_ file: Int, to size: Int) {
    if durable[file].count < size { durable[file].append(Data(count: size - durable[file].count)) }
  }

  /// Cuts the power. Each request that was not synced is kept, lost or torn.
  mutating func losePower(_ random: inout SplitMix64) {
    // The percentage that the disk keeps: nothing, everything or a part.
    let keep = [0, 100, 50, 50, 20, 80].randomElement(using: &random) ?? 50
    for requests in pending {
      for request in requests {
        if request.kind == .durableWrite {
          apply(request)
        } else if request.kind == .write, Int.random(in: 0..<3, using: &random) == 0 {
          applyTorn(request, keep, &random)
        } else if Int.random(in: 0..<100, using: &random) < keep {
          apply(request)
        }
      }
    }
    pending = names.map { _ in [] }
  }

  private mutating func applyTorn(
    _ request: DiskRequest, _ keep: Int, _ random: inout SplitMix64
  ) {
    var at = 0
    while at < request.bytes.count {
      let end = min(
        request.bytes.count,
        at + Self.sector - (request.offset + at) % Self.sector)
      if Int.random(in: 0..<100, using: &random) < keep {
        apply(
          DiskRequest(
            kind: .write, file: request.file, offset: request.offset + at,
            bytes: request.bytes.subdata(in: at..<end)))
      }
      at = end
    }
  }

  /// Overwrites the files of the same log in a directory.
  func write(to directory: String) throws {
    for (name, data) in zip(names, durable) {
      try data.write(to: URL(fileURLWithPath: "\(directory)/\(name)"))
    }
  }
}
