import Testing

@testable import Simulator

@Suite struct DatastorePlantedBugTests {
  /// A bug, and the seeds of the first worlds that find it.
  static let cases: [(bug: DatastoreBug, seeds: ClosedRange<UInt64>)] = [
    (.renumbersRequests, 1...2), (.doesNotConfirmReads, 1...2), (.forgetsSessions, 1...2),
    (.acknowledgesBeforeWriting, 75...340), (.forgetsCommitIndex, 54...316),
    (.forgetsDoubt, 1062...2200),
  ]

  @Test("The simulation finds planted bugs", arguments: cases)
  func found(bug: DatastoreBug, seeds: ClosedRange<UInt64>) {
    let first = seeds.first { DatastoreWorld(seed: $0, bug: bug).run() != nil }
    #expect(first != nil)
    if let first, first > seeds.lowerBound { print("\(bug): begin its seeds at \(first)") }
  }
}
