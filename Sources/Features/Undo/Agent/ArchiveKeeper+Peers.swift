// How a node gets what it has not recorded itself. A peer that fails is no reason to stop.

import Basics
import Logging
import Membership
import NodeKit
import Platform

extension ArchiveKeeper {
  /// The bytes that one round fetches of the past. It must not keep new changes waiting.
  private static let backfillLimit = 32 << 20

  /// Copies the changes after this archive's end. Returns whether there were any.
  func follow(_ memory: inout State, in cluster: Cluster) async -> Bool {
    guard let start = memory.writer?.catalog.runs.last?.end else { return false }
    for peer in Self.keepers(in: cluster) where peer.id != node {
      do {
        for segment in try await host.files(of: peer, after: start.revision).segments {
          guard let head = memory.writer?.catalog.runs.last?.end, segment.extent.has(head),
            segment.extent.end > head
          else { continue }
          var request = BlockRequest(segment)
          request.after = head.revision
          let bytes = try await host.blocks(request, from: peer)
          try await edit(&memory) { try $0.append(received: bytes) }
        }
      } catch {
        logger.debug("the newest changes of objects do not come from \(peer.name): \(error)")
      }
      if memory.writer?.catalog.runs.last?.end != start { return true }
    }
    return false
  }

  /// Fetches what closes gaps, or reaches further back.
  func backfill(_ memory: inout State, within limit: ArchiveLimit, in cluster: Cluster) async {
    var fetched = 0
    var hasFailed = false
    for peer in Self.keepers(in: cluster) where peer.id != node {
      do {
        let files = try await host.files(of: peer, after: 0)
        for segment in memory.writer?.catalog.wanted(of: files, within: limit, at: clock.wall) ?? []
        {
          guard fetched < Self.backfillLimit else { return }
          try await fetch(segment, from: peer, &memory)
          fetched += segment.size
        }
      } catch {
        logger.debug("the earlier changes of objects do not come from \(peer.name): \(error)")
        hasFailed = true
      }
    }
    // Peers are some seconds behind a run that has just begun.
    let start = memory.writer?.catalog.runs.last.map { Timestamp(milliseconds: $0.from) }
    let age = start.map { clock.wall - $0 } ?? .zero
    memory.nextBackfill = clock.now + .seconds(age < .seconds(30) ? 2 : hasFailed ? 30 : 600)
  }

  private func fetch(_ segment: Segment, from peer: Member, _ memory: inout State) async throws {
    var request = BlockRequest(segment)
    guard segment.isBase else {
      let bytes = try await host.blocks(request, from: peer)
      return try await edit(&memory) { try $0.add(received: bytes) }
    }
    var draft = ArchiveWriter.Draft()
    while !draft.isWhole {
      request.skipped = draft.blocks
      let bytes = try await host.blocks(request, from: peer)
      draft = try await edit(&memory) { [draft] in
        var next = draft
        try $0.add(received: bytes, to: &next)
        return next
      }
    }
  }
}
