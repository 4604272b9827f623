import Basics
import Fakes
import Membership
import Projections
import Testing

@testable import Rules

@Suite("A backup that the cluster's own log cannot have led to") struct ClonedClusterTests {
  private let bench: ControllerBench
  private let time: Timestamp

  /// The log has a backup of round 10.
  init() throws {
    bench = try .withDatabase(FailoverController())
    time = bench.clock.wall
    var outcome = RoundOutcome(after: 10, time: time)
    outcome.saved = [SavedData("pvc-a", at: time)]
    outcome.saved[0].round = 10
    try bench.host.record(.volume(.backupEnded(outcome)))
  }

  private func isOfCopy(round: UInt64, after seconds: Int) -> Bool {
    let cluster = bench.host.cluster()
    var backup = StoredBackup(
      "1", of: "pvc-a", by: cluster.id.description, at: time + .seconds(seconds))
    backup.order = .init(incarnation: cluster.incarnation, round: round)
    return backup.contradictsLog(of: cluster)
  }

  @Test("follows the newest one in the log, by its round or within it")
  func later() {
    #expect(!isOfCopy(round: 10, after: 0) && !isOfCopy(round: 4, after: -3600))
    #expect(isOfCopy(round: 12, after: 3600) && isOfCopy(round: 10, after: 60))
    // The cluster was rolled back, and has taken another backup since.
    #expect(isOfCopy(round: 30, after: -3600))
  }

  @Test("is not that of a machine which died before it could report it")
  func unreported() throws {
    var outcome = RoundOutcome(after: 14, time: time)
    outcome.unfinished["pvc-a"] = UnfinishedBackup(round: 14, since: time)
    try bench.host.record(.volume(.backupEnded(outcome)))
    #expect(!isOfCopy(round: 12, after: 60) && isOfCopy(round: 16, after: 60))
  }
}
