// The commands that change this node's cluster, while they have no outcome.

import Basics
package import Platform

/// A command that changes this node's cluster. A file stores it until it has an outcome.
package enum PendingIntent: String, CaseIterable, Sendable {
  case join, leave

  package var noun: String { "a \(rawValue)" }

  package func path(_ directory: DataDirectory) -> String {
    self == .join ? directory.joinIntent : directory.leaveIntent
  }
}

/// The deadline of a command. It is valid for one boot of the machine, since no clock tells how
/// long a machine was off.
package struct CommandDeadline: Codable, Sendable, Equatable {
  private var boot: String
  /// The deadline in nanoseconds of the monotonic clock.
  private var end: UInt64

  package init(_ deadline: Deadline) {
    boot = Self.boot
    end = deadline.end.nanoseconds
  }

  /// The remaining time; nil if the deadline has passed.
  package var remaining: Duration? {
    let remaining = Instant(nanoseconds: end) - MonotonicClock.now()
    return boot == Self.boot && remaining > .zero ? remaining : nil
  }

  /// The id of the machine's present boot.
  package static var boot: String {
    ProcFiles.text("/proc/sys/kernel/random/boot_id").map { String($0.prefix(36)) } ?? "unknown"
  }
}
