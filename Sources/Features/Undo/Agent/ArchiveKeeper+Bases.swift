// How a node writes all objects at one revision, and what it does if they are too large.

import Basics
import Datastore
import FeatureKit
import Membership
import NodeKit
import Platform

extension ArchiveKeeper {
  /// How long a node goes without an archive after the objects did not fit.
  private static let pause = Duration.seconds(300)

  struct InsufficientSpace: Error, CustomStringConvertible {
    static let cause = "the archive needs three times the size of the compressed objects"
    let remedy: String

    var description: String { "\(Self.cause), and pauses. To go on: \(remedy)" }
  }

  func isPaused(_ memory: State, _ limit: ArchiveLimit) -> Bool {
    memory.pause.map { clock.now < $0.end && limit.bytes <= $0.bytes } ?? false
  }

  func spaceProblem(_ limit: ArchiveLimit, _ setting: ArchiveLimit) -> InsufficientSpace {
    guard limit == setting else {
      return InsufficientSpace(remedy: "make room on \(name)'s disk with \(directory.path)")
    }
    let size = min(16, (setting.bytes >> 29) + 1)
    let seconds = setting.age.wholeSeconds
    let age = seconds % 86_400 == 0 ? "\(seconds / 86_400)d" : "\(seconds)s"
    return InsufficientSpace(remedy: "muster set history=\(age),\(size)GiB\(directory.option)")
  }

  /// - Parameter isDue: false if it only tries whether all namespaces fit again.
  func addBase(
    _ extent: Extent, of store: Store, _ memory: inout State, _ limit: ArchiveLimit,
    _ setting: ArchiveLimit, isDue: Bool = true
  ) async throws {
    let size = limit.largestBase
    if !isPaused(memory, limit) {
      memory.pause = nil
      if try await edit(&memory, { try $0.addBase(extent, of: store, limit: size) }) { return }
      memory.pause = (clock.now + Self.pause, limit.bytes + limit.bytes / 16)
    }
    guard isDue else { return }
    memory.leftOut = (nil, [], "")
    guard try await edit(&memory, { try $0.addPartialBase(extent, of: store, limit: size) }) else {
      throw spaceProblem(limit, setting)
    }
    try await noteLeftOut(&memory, limit, setting)
  }

  /// Reads from the newest base what it lacks, so that the alert outlasts a restart.
  func noteLeftOut(_ memory: inout State, _ limit: ArchiveLimit, _ setting: ArchiveLimit)
    async throws
  {
    guard let writer = memory.writer, let base = writer.catalog.segments.last(where: \.isBase),
      base != memory.leftOut.base
    else { return }
    let names = try await LocalMachine.read(writer.reader.directory, within: longestPass) { _ in
      try writer.namespaces(missingIn: base)
    }
    memory.leftOut = (base, names, spaceProblem(limit, setting).remedy)
  }

}
