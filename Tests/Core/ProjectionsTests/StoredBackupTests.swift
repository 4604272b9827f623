import Basics
import Testing

@testable import Membership
@testable import Projections

@Suite struct StoredBackupTests {
  private func hour(_ number: Int64) -> Timestamp {
    Timestamp(milliseconds: (480_000 + number) * 3_600_000)
  }

  /// Returns backups of consecutive rounds, whose ids are those rounds.
  private func backups(at hours: [Int64], of volume: String = "a", by cluster: String = "c")
    -> [StoredBackup]
  {
    zip(UInt64(1)..., hours).map { round, time in
      var backup = StoredBackup("\(round)", of: volume, by: cluster, at: hour(time))
      backup.order = .init(incarnation: 1, round: round)
      return backup
    }
  }

  @Test(
    "The log's order counts, and --at never takes a later backup for its wrong date",
    arguments: [8, 99, -99] as [Int64])
  func wrongClock(date: Int64) {
    let sorted = backups(at: [1, 2, date, 4, 5]).newestFirst(at: hour(9))
    #expect(sorted.map(\.id) == ["5", "4", "3", "2", "1"])
    #expect(sorted.map(\.correctedTime) == [nil, nil, hour(4), nil, nil])
    #expect(BackupChoice.together(among: ["a": sorted], upTo: hour(2))["a"]?.id == "2")
  }

  @Test("Backups of 0.4.0 go by their dates, unless those lie in the future")
  func withoutOrder() {
    let old = [0, 3, 7, 99].map { StoredBackup("old \($0)", of: "a", by: "c", at: hour($0)) }
    #expect(
      (old + backups(at: [2, 5])).newestFirst(at: hour(9)).map(\.id) == [
        "old 7", "2", "old 3", "1", "old 99", "old 0",
      ])
  }

  /// Returns the backups of the volumes a and b, which name each other up to a round.
  private func pair(a: [Int64], b: [Int64], togetherUpTo last: UInt64) -> [String: [StoredBackup]] {
    ["a": backups(at: a), "b": backups(at: b, of: "b")].mapValues { own in
      var own = own.newestFirst(at: hour(9))
      for place in own.indices where own[place].order?.round ?? 0 <= last {
        own[place].companions = [own[place].volume == "a" ? "b" : "a"]
      }
      return own
    }
  }

  @Test("The volumes of one pod go back to one moment at which all are whole")
  func companions() {
    var all = pair(a: [1, 2, 3], b: [1, 2], togetherUpTo: 3)
    #expect(BackupChoice.together(among: all, upTo: nil).mapValues(\.id) == ["a": "2", "b": "2"])
    all["a"]?[1].damaged = hour(4)
    #expect(BackupChoice.together(among: all, upTo: nil).mapValues(\.id) == ["a": "1", "b": "1"])
    for place in 0..<2 { all["b"]?[place].damaged = hour(4) }
    #expect(BackupChoice.together(among: all, upTo: nil).mapValues(\.id) == ["a": "3"])
    all["b"] = nil
    #expect(BackupChoice.together(among: all, upTo: nil)["a"]?.id == "3")
  }

  @Test(
    "A claim without backups holds no other back, and keeps its last one, also with 0.5.0's tags",
    arguments: [false, true])
  func optedOut(hasOldTags: Bool) {
    var all = pair(a: [1, 2, 3], b: [1], togetherUpTo: hasOldTags ? 3 : 1)
    for _ in ["before a thinning", "after it"] {
      let choice = BackupChoice.together(among: all, upTo: nil, optedOut: hasOldTags ? ["b"] : [])
      #expect(choice.mapValues(\.id) == ["a": "3", "b": "1"])
      all["a"]?.removeLast()
    }
  }

  @Test("The repository that a restore could not read is checked whole, until a backup has done so")
  func failedRead() {
    var cluster = Cluster()
    cluster.setup.settings["backup.to"] = .init("/b", at: 0)
    func save(inRound round: UInt64) {
      var outcome = RoundOutcome(after: round, time: hour(1))
      outcome.saved = ["a", "b"].map { SavedData($0, at: hour(1)) }
      for place in 0..<2 {
        outcome.saved[place].checked = hour(1)
        outcome.saved[place].round = round
      }
      cluster.setup.volumes.apply(.backupEnded(outcome), at: 9)
    }
    func shares() -> [Int] {
      let context = BackupJobContext(for: ["a", "b"], round: 9, in: cluster, at: hour(1))
      return ["a", "b"].map { context.dueShares(of: $0).count }
    }
    let problem = VolumeTransfer.naming("a", in: "n1 did not get it (restic: it is damaged)")
    let placement = VolumePlacement(
      volume: "b", node: "n1", after: 3, formerNodes: [], problem: problem)
    cluster.setup.volumes.apply(.placed(placement), at: 4)
    save(inRound: 2)
    #expect(shares() == [28, 0])
    let in1970 = BackupJobContext(for: ["a"], round: 9, in: cluster, at: Timestamp(milliseconds: 9))
    #expect(in1970.dueShares(of: "a").count == 28)
    save(inRound: 5)
    #expect(shares() == [0, 0])
  }

  @Test("A rehearsal takes no backups to the target that its restore has named")
  func rehearsal() {
    var setup = KubernetesSetup()
    setup.ancestors = [Ancestor(ClusterID(5), upTo: 10, at: hour(3), goesOn: true)]
    let takesBackups = [4, 12, 13].map { (index: UInt64) in
      setup.settings["backup.to"] = .init("/b", at: index)
      return setup.takesBackups
    }
    #expect(takesBackups == [false, false, true])
  }

  @Test("An ancestor's backups count up to its succession, and a rehearsal's never by themselves")
  func lineage() {
    var cluster = Cluster()
    cluster.setup.ancestors = [Ancestor(ClusterID(5), upTo: 1, at: hour(3), goesOn: false)]
    let old = backups(at: [1, 2, 4], by: ClusterID(5).description)
    #expect((old + backups(at: [1])).map { $0.belongs(to: cluster) } == [true, true, false, false])
    func choice(beside hours: [Int64]) -> [Timestamp] {
      BackupChoice.ofCluster(among: old + backups(at: hours), upTo: nil, at: hour(9)).map(\.time)
    }
    #expect(choice(beside: [3]) == [hour(4)] && choice(beside: [5]) == [hour(5)])
    #expect(choice(beside: [3, 5]) == [hour(5), hour(4)])
  }

  @Test("A live backup has a rival in the newest whole one of its volume that is not live")
  func rival() {
    var all = Array(backups(at: [1, 2, 3, 4, 5]).reversed())
    func rival(of place: Int) -> String? { BackupChoice.rival(of: all[place], among: all)?.id }
    all[1].kind = .live
    #expect(rival(of: 0) == nil && rival(of: 1) == "3")
    all[2].damaged = hour(9)
    all[3].kind = .dumped
    #expect(rival(of: 1) == "2" && rival(of: 3) == nil)
    all[3].kind = .live
    all[4].volume = "of an earlier claim"
    #expect(rival(of: 1) == nil)
  }

  @Test(
    "Retention goes by the backups' times, whatever today is, and spares the last consistent one",
    arguments: [80, 99_000, -480_000] as [Int64])
  func retention(today: Int64) throws {
    var all = backups(at: Array(0..<72) + [71, 71, 71])
    for place in 5..<all.count { all[place].kind = .live }
    let surplus = try #require(
      BackupRetention("2h,3d")?.surplus(among: ["a": all], at: hour(today))["a"])
    #expect(all.filter { !surplus.contains($0) }.map(\.id) == ["5", "24", "48", "71", "75"])
    // Backups whose dump has failed push no whole dump out.
    all[7].kind = .dumped
    #expect(BackupRetention("2")?.surplus(among: ["a": all], at: hour(today))["a"]?.count == 71)
    for text in ["", "0", "7x", "5m", "1d,2d", "1001h", "d", "1d,"] {
      #expect(BackupRetention(text) == nil)
    }
  }

  @Test("Frequent backups push out no day that a rule keeps of daily ones", arguments: ["4", "4h"])
  func frequent(text: String) throws {
    let all = backups(at: [0, 24, 48, 72, 96] + Array(97..<110))
    let rule = try #require(BackupRetention(text))
    let surplus = rule.surplus(among: ["a": all], every: .seconds(86_400), at: hour(110))["a"] ?? []
    let kept = all.filter { !surplus.contains($0) }.map(\.time)
    #expect(kept == [24, 48, 72, 106, 107, 108, 109].map(hour))
  }

  @Test("The newest backup counts only if it was judged as a draft, or if the log has it")
  func verdict() {
    var cluster = Cluster(id: ClusterID(1), incarnation: 1, formed: hour(0), nodes: [])
    cluster.setup.settings = ["backup.to": .init("/b", at: 0)]
    var all = backups(at: [1, 2, 3], by: cluster.id.description)
    func newest(afterRound round: UInt64) -> String? {
      var outcome = RoundOutcome(after: 1, time: hour(3))
      outcome.saved = [SavedData("a", at: hour(3))]
      outcome.saved[0].round = round
      cluster.setup.volumes.apply(.backupEnded(outcome), at: 9)
      return all.counting(in: cluster, at: hour(4)).first?.id
    }
    #expect(newest(afterRound: 2) == "3")
    for place in all.indices { all[place].skippedDraft = true }
    #expect(newest(afterRound: 2) == "2" && newest(afterRound: 3) == "3")
    // A log of another incarnation knows nothing of those rounds.
    all[2].order?.incarnation = 2
    #expect(newest(afterRound: 2) == "3")
  }

  @Test("Only a backup between two rounds for all relies on a check, and for an hour at most")
  func skippedCheck() {
    func skips(
      minute: Int = 5, regular: Int = -1, forAll: Bool = false,
      _ edit: (inout RoundOutcome) -> Void = { _ in }
    ) -> Bool {
      var cluster = Cluster()
      cluster.setup.settings = ["backup.to": .init("/b", at: 0)]
      var outcome = RoundOutcome(after: 1, time: hour(1))
      outcome.saved = [SavedData("a", at: hour(1))]
      outcome.saved[0].checked = hour(1)
      edit(&outcome)
      cluster.setup.volumes.apply(.backupEnded(outcome), at: 2)
      let start = RoundStart(
        after: 2, regular: hour(1) + .seconds(60 * regular), retried: forAll ? nil : ["n1"])
      cluster.setup.volumes.apply(.backupBegun(start), at: 3)
      let now = hour(1) + .seconds(60 * minute)
      return BackupJobContext(for: ["a"], round: 3, in: cluster, at: now).skipsCheck == true
    }
    var failed = UnfinishedBackup(round: 1, since: hour(1))
    #expect(skips() && skips(minute: 59) && skips { $0.unfinished["a"] = failed })
    #expect(!skips(minute: 60) && !skips(minute: -1) && !skips(regular: 1) && !skips(forAll: true))
    failed.problem = "no room"
    #expect(!skips { $0.unfinished["a"] = failed } && !skips { $0.saved[0].kind = .live })
  }

  @Test(
    "All data is read within four weeks, at any interval",
    arguments: [1, 24, 7 * 24, 28 * 24] as [Int64])
  func shares(interval: Int64) {
    var cluster = Cluster()
    cluster.setup.settings["backup.to"] = .init("/b", at: 0)
    var read: [Int] = []
    for time in stride(from: 0, through: 28 * 24, by: Int(interval)).map({ hour(Int64($0)) }) {
      read += BackupJobContext(for: ["a"], round: 1, in: cluster, at: time).dueShares(of: "a")
      var outcome = RoundOutcome(after: 1, time: time)
      outcome.saved = [SavedData("a", at: time)]
      outcome.saved[0].checked = time
      cluster.setup.volumes.apply(.backupEnded(outcome), at: 2)
    }
    #expect(read.dropFirst().sorted() == Array(1...28))
  }
}
