import Simulator

extension Statistics {
  /// How often the law of the `OwnerTrial` was tested, for people.
  var ownerSummary: String {
    let counts = owner.sorted { $0.key < $1.key }.map { "\n  \($0.key): \($0.value)" }
    return "the owner, in \(seeds) worlds of \(simulated / second / 3600) simulated hours:"
      + counts.joined()
  }

  /// Returns a summary for people.
  /// - Parameter wall: The real duration in seconds.
  func summary(wall: Double) -> String {
    func rounded(_ number: Double) -> Double { (number * 10).rounded() / 10 }
    let wall = max(wall, 0.001)
    let hours = (Double(simulated / second) / 36).rounded() / 100
    let faults = FaultKind.allCases.filter { self.faults[$0.rawValue] > 0 }
      .map { "\($0.name) \(self.faults[$0.rawValue])" }.joined(separator: ", ")
    let refusals = self.refusals.sorted { $0.key < $1.key }.map { "\($0.key) \($0.value)" }
      .joined(separator: ", ")
    let datastore = objects.sorted { $0.key < $1.key }.map { "\($0.key) \($0.value)" }
    let pairs = coverage.count
    return """
      \(committed) committed, \(acknowledged) acknowledged, \(reads) reads, \(unknown) unknown, \
      \(elections) elections, \(frames) frames
      faults: \(faults), corrupted frame \(corrupted)
      refusals: \(refusals)\
      \(datastore.isEmpty ? "" : "\ndatastore: " + datastore.joined(separator: ", "))
      the past: \(knownSeconds) s compared, \(unknownSeconds) s unknown
      recovery: mean \(recovery / UInt64(max(1, seeds)) / millisecond) ms, \
      longest \(longestRecovery / millisecond) ms
      coverage: \(pairs - uncovered.count) of \(pairs) pairs of role and message\
      \(uncovered.isEmpty ? "" : "; not: \(uncovered.joined(separator: ", "))")
      \(seeds) seeds in \(rounded(wall)) s (\(rounded(Double(seeds) / wall)) seeds/s), \
      \(hours) simulated hours, \(events) events (\(Int(Double(events) / wall)) events/s)
      """
  }
}
