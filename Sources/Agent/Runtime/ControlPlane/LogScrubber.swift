// Verifies the whole log once while the node serves.
//
// A start trusts a checkpoint and verifies only the newest entries. Older entries are verified when
// they are read, which may be years later. This scrub finds damage while the other copies are still
// good.

import Basics
import EventLog
import Glibc
import Membership
import NIOPosix
import NodeKit
import Platform

enum LogScrubber {
  /// Microseconds to pause after 512 entries, so that a long log uses only a part of one processor.
  private static let rest: UInt32 = 2000

  /// Starts a thread that ends after the last entry or when the log is closed.
  /// - Parameter stopped: called if the log is damaged; the node must stop.
  static func begin(_ log: EventLog, stopped: @escaping @Sendable (Failure) -> Void) {
    let pool = NIOThreadPool(numberOfThreads: 1)
    pool.start()
    pool.submit { _ in
      defer { pool.shutdownGracefully { _ in } }
      do throws(LogError) {
        let result = try log.verify(.whole, progress: { _ in usleep(rest) })
        guard let damage = result.damage else { return }
        stopped(damaged(log, "data.mdb, \(damage)"))
      } catch {
        // Other errors show up in the node's own reads and writes, or the log was closed.
        if error.kind == .damaged { stopped(damaged(log, error.text)) }
      }
    }
  }

  private static func damaged(_ log: EventLog, _ problem: String) -> Failure {
    Failure(
      "this node stopped itself: the log in \(log.directory) is damaged: \(problem). Nothing was "
        + "changed. To see what can be done: muster repair", .damaged)
  }
}
