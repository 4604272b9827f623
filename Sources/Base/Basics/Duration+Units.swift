// Durations as integers, for stored formats, messages and system calls. Each is rounded towards
// zero, and clamped to the range of its type.

extension Duration {
  /// The whole seconds.
  package var wholeSeconds: Int64 { count(of: 1_000_000_000_000_000_000) }

  /// The whole milliseconds.
  package var wholeMilliseconds: Int64 { count(of: 1_000_000_000_000_000) }

  /// The whole nanoseconds.
  package var wholeNanoseconds: Int64 { count(of: 1_000_000_000) }

  /// The whole nanoseconds, as Raft takes them: 0 if the duration is negative.
  package var nanoseconds: UInt64 { UInt64(clamping: wholeNanoseconds) }

  /// The length without its sign.
  package var magnitude: Duration { self < .zero ? .zero - self : self }

  private func count(of unit: Int128) -> Int64 { Int64(clamping: attoseconds / unit) }
}

extension Int64 {
  func addingClamped(_ other: Int64) -> Int64 {
    let (sum, overflow) = addingReportingOverflow(other)
    return overflow ? (other < 0 ? .min : .max) : sum
  }
}
