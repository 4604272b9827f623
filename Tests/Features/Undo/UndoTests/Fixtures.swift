// A datastore with an archive beside it, and objects as API servers store them.

import Basics
import Foundation
import Testing

@testable import Datastore
@testable import Membership
@testable import UndoFeature

func key(_ path: String) -> ObjectKey { ObjectKey("/registry/" + path) }
func time(_ seconds: Int) -> Timestamp {
  Timestamp(milliseconds: 1_800_000_000_000 + Int64(seconds) * 1000)
}

/// Returns a built-in object in Protobuf.
func object(
  _ uid: String, version: String = "v1", owner: String? = nil, generation: UInt64 = 0,
  isEnding: Bool = false, annotations: [String: String] = [:], status: String = "",
  spec: (inout ProtobufWriter) -> Void = { _ in }
) -> ArraySlice<UInt8> {
  var writer = ProtobufWriter()
  writer.addMessage(1) { $0.add(1, version) }
  writer.addMessage(2) { message in
    message.addMessage(1) { metadata in
      metadata.add(5, uid)
      metadata.add(7, generation)
      if isEnding { metadata.addMessage(9) { $0.add(1, 5 as UInt64) } }
      for (name, value) in annotations {
        metadata.addMessage(12) {
          $0.add(1, name)
          $0.add(2, value)
        }
      }
      guard let owner else { return }
      metadata.addMessage(13) {
        $0.add(1, "Owner")
        $0.add(3, owner)
        $0.add(4, owner)
        $0.add(6, true)
      }
    }
    message.addMessage(2, spec)
    message.addMessage(3) { $0.add(9, status) }
  }
  return (Array("k8s\0".utf8) + writer.bytes)[...]
}

func service(_ uid: String, ip: String, port: UInt64) -> ArraySlice<UInt8> {
  object(uid) { spec in
    spec.addMessage(1) { $0.add(5, port) }
    spec.add(18, ip)
  }
}

extension Store {
  /// - Parameter value: nil deletes the key.
  mutating func set(_ path: String, _ value: ArraySlice<UInt8>?) throws {
    var put = PutRequest(key: key(path).bytes)
    put.value = value ?? []
    let deletion = DeleteRequest(keys: KeyRange(put.key))
    _ = try apply(.operation(value == nil ? .delete(deletion) : .put(put)))
  }

  /// The archived keys with their values and revisions.
  func content(at revision: Revision = 0) throws -> [String] {
    var request = RangeRequest(keys: KeyRange([0], end: [0]))
    request.revision = revision
    var lines: [String] = []
    _ = try range(request) { fields, key, value in
      guard let name = ObjectKey(archiving: key.array) else { return }
      lines.append("\(name.text) \(fields.id.revision) \(value.array.hashValue)")
    }
    return lines
  }
}

extension ArchiveReader {
  func content(at revision: Revision) throws -> [String] {
    try objects(at: ArchivePosition(1, revision)).loaded().map {
      "\($0.key.text) \($0.revision) \(Array($0.value).hashValue)"
    }
  }
}

/// An archive in a directory of its own. Revision N happens at second N.
final class Recorder {
  let directory = NSTemporaryDirectory() + "archive-\(UUID())"
  var writer: ArchiveWriter

  init() throws { writer = try ArchiveWriter(directory: directory) }
  deinit { try? FileManager.default.removeItem(atPath: directory) }

  /// What a command sees.
  var reader: ArchiveReader { get throws { try ArchiveReader(directory: directory) } }

  func addBase(of store: Store) throws {
    let extent = Extent(baseAt: .init(1, store.revision), time: time(Int(store.revision)))
    #expect(try writer.addBase(extent, of: store, limit: .max))
  }

  func record(_ store: Store, by author: String? = nil) throws {
    while let head = writer.catalog.runs.last, head.through < store.revision {
      let batch = try ChangeBatch(of: store, after: head.through, upTo: store.revision)
      let ages = batch.inquiries.map {
        AuthorEvidence(
          age: Int64(store.revision - $0.revision) * 1_000_000, users: author.map { [$0] } ?? [])
      }
      let now = time(Int(store.revision))
      try writer.append(batch.block(after: head, by: [NodeEvidence(ages, at: now)], at: now))
    }
  }

  /// Fetches what a node would of a peer.
  func fetch(from peer: Recorder) throws {
    let limit = try #require(ArchiveLimit("7d,1GiB"))
    for segment in writer.catalog.wanted(of: peer.writer.catalog, within: limit, at: time(0)) {
      var draft = ArchiveWriter.Draft()
      repeat {
        let bytes = try peer.writer.reader.bytes(of: segment, after: 0, skipping: draft.blocks)
        if segment.isBase {
          try writer.add(received: bytes, to: &draft)
        } else {
          try writer.add(received: bytes)
        }
      } while segment.isBase && !draft.isWhole
    }
  }
}
