import Logging
import NodeFiles
import Platform

/// Removes the archive of a node that has become a worker.
struct ArchiveRemover: NodeService {
  let directory: DataDirectory
  let logger: Logger

  func run() async {
    do {
      try directory.removeTree(directory.objectHistory)
    } catch {
      logger.warning("the history of objects stays on this worker: \(error)")
    }
  }
}
