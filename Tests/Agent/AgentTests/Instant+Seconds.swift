import Basics

extension Instant {
  /// Creates the instant that many seconds after the clock's origin.
  init(seconds: some BinaryInteger) { self = .zero + .seconds(seconds) }
}
