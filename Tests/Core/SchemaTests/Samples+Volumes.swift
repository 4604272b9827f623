import Membership

extension Samples {
  static func transfer(from origin: VolumeTransfer.Origin) -> VolumeTransfer {
    var transfer = VolumeTransfer(
      volume: "pvc-1", claim: "shop/data", from: "n3", to: n2, origin: origin)
    transfer.path = "/var/lib/muster-volumes/pvc-1"
    transfer.reclaimPolicy = "Delete"
    return transfer
  }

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
