import Basics
import Membership

extension Samples {
  static let volumeEvents: [(String, SetupEvent)] = [
    ("volume.moving", .volume(.moving(transfer(from: .node(NodeID(3)))))),
    ("volume.moving_restore", .volume(.moving(transfer(from: .backup(snapshot: "9d8e5149"))))),
    ("volume.moving_group", .volume(.moving(groupedTransfer))),
    ("volume.advanced", .volume(.advanced(transferStep))),
    ("backup.ended_checked", .volume(.backupEnded(checkedOutcome))),
    ("volume.placed", .volume(.placed(placement))),
    ("backup.begun", .volume(.backupBegun(roundStart))),
    ("backup.ended", .volume(.backupEnded(roundOutcome))),
    ("volume.moving_automatic", .volume(.moving(automaticTransfer))),
    ("volume.placed_replaced", .volume(.placed(replacement))),
    ("backup.begun_frequent", .volume(.backupBegun(frequentStart))),
    ("backup.ended_frequent", .volume(.backupEnded(frequentOutcome))),
  ]

  static func transfer(from origin: VolumeTransfer.Origin) -> VolumeTransfer {
    var transfer = VolumeTransfer(
      volume: "pvc-1", claim: "shop/data", from: "n3", to: n2, origin: origin)
    transfer.path = "/var/lib/muster-volumes/pvc-1"
    transfer.reclaimPolicy = "Delete"
    return transfer
  }

  static let groupedTransfer = {
    var transfer = Samples.transfer(from: .backup(snapshot: "1f"))
    transfer.group = TransferGroup(id: 77, size: 2)
    transfer.original = "pvc-7"
    return transfer
  }()
  static let transferStep = TransferStep(
    group: 77, from: .stopping, to: .failed, problem: "it ended")
  static let checkedOutcome = {
    var outcome = roundOutcome
    var backup = UnfinishedBackup(round: 5, since: roundStart.regular)
    backup.isRunning = true
    backup.problem = "it ended"
    backup.failures = 2
    outcome.unfinished = ["pvc-3": backup]
    outcome.saved[0].claim = "shop/data"
    outcome.saved[0].round = 9
    outcome.saved[0].checked = outcome.time
    outcome.saved[0].loss = "it ended"
    outcome.saved[0].lossTime = roundStart.regular
    outcome.saved[0].sharesDisk = true
    return outcome
  }()
  static let automaticTransfer = {
    var transfer = groupedTransfer
    transfer.keepsReserve = true
    transfer.outage = 6
    return transfer
  }()
  static let replacement = {
    var placement = Samples.placement
    placement.isReplaced = true
    return placement
  }()
  static let frequentStart = {
    var start = roundStart
    start.isFrequent = true
    return start
  }()
  static let frequentOutcome = {
    var outcome = roundOutcome
    outcome.saved[0].isClaimSaved = true
    return outcome
  }()
  static let rehearsal = {
    var event = imported(file: nil)
    event.isRehearsal = true
    return event
  }()
  static let placement = VolumePlacement(
    volume: "pvc-1", node: "n3", after: 9, formerNodes: ["n2"], problem: "it ended")
  static let roundStart = RoundStart(
    after: 8, regular: Timestamp(milliseconds: 1_792_811_511_000), retried: ["n2"])
  static let roundOutcome = {
    var outcome = RoundOutcome(after: 9, time: Timestamp(milliseconds: 1_792_811_519_000))
    outcome.saved = [SavedData("pvc-1", at: roundStart.regular, .live, reason: "no room")]
    outcome.problems = ["n3": "it ended"]
    outcome.gone = ["pvc-2"]
    return outcome
  }()
}
