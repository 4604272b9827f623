// Durations as kubectl prints them (k8s.io/apimachinery, duration.HumanDuration): precise when
// short, coarse when long, always a few characters wide.

import Basics

/// A duration for people to read.
package struct Age: Hashable, Sendable, CustomStringConvertible {
  private let milliseconds: Int64

  package init(_ duration: Duration) { milliseconds = duration.wholeMilliseconds }

  /// `5s`, `3m12s`, `2h` or `4d`; a negative duration is `0s`.
  package var description: String {
    let seconds = max(0, milliseconds) / 1000
    let minutes = seconds / 60
    let hours = minutes / 60
    let days = hours / 24
    if seconds < 120 { return "\(seconds)s" }
    if minutes < 10 { return pair(minutes, "m", seconds % 60, "s") }
    if minutes < 180 { return "\(minutes)m" }
    if hours < 8 { return pair(hours, "h", minutes % 60, "m") }
    if hours < 48 { return "\(hours)h" }
    if days < 8 { return pair(days, "d", hours % 24, "h") }
    if days < 2 * 365 { return "\(days)d" }
    if days < 8 * 365 { return pair(days / 365, "y", days % 365, "d") }
    return "\(days / 365)y"
  }

  /// Like `description`, but in milliseconds below one second: `38ms`.
  package var precise: String {
    milliseconds < 1000 ? "\(max(0, milliseconds))ms" : description
  }

  /// A past moment in one unit: `3 min ago`; `now` within a second.
  var ago: String {
    switch milliseconds / 1000 {
    case ..<1: "now"
    case ..<120: "\(milliseconds / 1000) s ago"
    case ..<7200: "\(milliseconds / 60_000) min ago"
    case ..<172_800: "\(milliseconds / 3_600_000) h ago"
    default: "\(milliseconds / 86_400_000) days ago"
    }
  }

  private func pair(_ value: Int64, _ unit: String, _ rest: Int64, _ smaller: String) -> String {
    rest == 0 ? "\(value)\(unit)" : "\(value)\(unit)\(rest)\(smaller)"
  }
}
