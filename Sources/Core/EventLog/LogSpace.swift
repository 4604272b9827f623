import Platform

/// The space that a log uses and may use, in bytes.
package struct LogSpace: Equatable, Sendable {
  /// The size of the pages, up to the last one in use.
  package let used: Int
  /// The size of `data.mdb`, which grows before its pages need it.
  package let fileSize: Int
  /// The maximum size of `data.mdb`.
  package let mapSize: Int
  /// The free space on the log's disk.
  package let diskFree: Int
  /// The number of LMDB's commits since the log was created.
  package let commits: Int

  /// The used share of the available space, from 0 (empty) to 1 (full).
  package var fill: Double {
    let limit = min(mapSize, fileSize + diskFree)
    return limit <= 0 ? 1 : min(1, Double(used) / Double(limit))
  }
}

extension EventLog {
  /// Returns the space that the log uses and may use.
  package func space() throws(LogError) -> LogSpace {
    do {
      let info = try store.environment.info()
      return LogSpace(
        used: info.usedSize, fileSize: info.fileSize, mapSize: info.mapSize,
        diskFree: LogFiles.freeBytes(at: directory), commits: info.lastTransaction)
    } catch {
      throw LogError("measure", directory, error)
    }
  }
}
