import Basics
import Membership
import NodeKit

/// What `muster leave` and `muster remove-node` say.
enum LeaveMessages {
  // MARK: Refusals and timeouts

  static let agentStops = APIError(
    "the agent stops. The leave goes on once it runs again; `muster leave --cancel` drops it",
    code: .timedOut, .timedOut)

  static let handoverWithoutLeader = APIError(
    "timed out: no leader is known, and nothing was changed. See: muster status", code: .noLeader,
    .timedOut)

  static let drainInterrupted = APIError("the drain was interrupted; try again", .timedOut)

  static func blocked(_ drain: DepartureDrain) -> APIError {
    APIError(
      "\(drain.summary). The node stays, and takes pods again.\nnext: repeat the command with a "
        + "longer --timeout, or add --ignore-budgets", code: .budget, .timedOut)
  }

  static func notAlone(_ name: String) -> APIError {
    APIError(
      "\(name) is not alone in its cluster, and nothing was changed. To take it out: muster leave",
      .dangerous)
  }

  static func damagedIntent(at path: String) -> APIError {
    APIError("cannot leave: \(path) is damaged; remove it", .damaged)
  }

  static func onlyAPIServer(_ name: String, to action: String) -> APIError {
    APIError(
      "cannot \(action): \(name) has the only API server. Add another server first: "
        + "muster add-node", code: .lastApiserver, .dangerous)
  }

  static func handoverUnfinished(_ left: String) -> APIError {
    APIError(
      "nothing was changed, since \(left).\nnext: remove that cause or wait, and repeat the "
        + "command. For an image that no node has any more: muster images remove NAME", .timedOut)
  }

  static func outcomeUnknown(_ reason: String, of name: String) -> APIError {
    .timedOut("\(reason). \(staysMember(name))")
  }

  static func noLeader(for name: String) -> APIError {
    APIError("timed out: no leader is known. \(staysMember(name))", code: .noLeader, .timedOut)
  }

  private static func staysMember(_ name: String) -> String {
    "\(name) stays a member, unless the cluster has already accepted the leave: then it is "
      + "finished. To leave without the others: `muster leave --local`; they must then run "
      + "`muster remove-node \(name)`"
  }

  // MARK: Progress and results

  static let withoutPrograms = ProgressLine(
    progress: "note: the binaries for a Kubernetes of its own have not come; afterwards, see: "
      + "muster status")
  static let givingUp = ProgressLine(
    progress: "give up the cluster: archive the log, make a new identity")
  static let archivingCA = ProgressLine(
    progress: "archive the Kubernetes CA: this may be the last copy of its key")

  /// - Parameter limit: the time for the drain; nil if this node has no pods that end.
  static func asking(drainingFor limit: Duration?) -> ProgressLine {
    let pods = limit.map { "; its pods have \(formattedDuration($0)) to move" }
    return ProgressLine(progress: "ask to leave" + (pods ?? ""))
  }

  static func withoutConsent(_ name: String) -> ProgressLine {
    ProgressLine(
      progress: "leaving without the cluster's consent: the others must run "
        + "`muster remove-node \(name)`")
  }

  static func containersStay(on name: String) -> ProgressLine {
    ProgressLine(progress: "note: reboot \(name) to end the containers left there")
  }

  static func wasReset(archive: String?, volumes: String?, dropped: [String]) -> ProgressLine {
    let old = archive.map { " The old one's log, objects and CA are in \($0)." } ?? ""
    let kept = volumes.map { " Its volumes stay in \($0)." } ?? ""
    let keys = dropped.map { escapedForDisplay($0) }.joined(separator: ", ")
    let settings = dropped.isEmpty ? "" : "\nThese settings are gone with it: \(keys)"
    return ProgressLine(output: "This node is a new, empty cluster." + old + kept + settings)
  }

  static func keepsBackupKeys(because error: any Error) -> ProgressLine {
    ProgressLine(
      progress: "warning: \(error). This node keeps its keys of backups, which may be the only "
        + "copies. Move them off this machine")
  }

  static func hasLeft(_ notes: [String]) -> ProgressLine {
    let result = "This node has left the cluster and is a cluster of its own again."
    return ProgressLine(output: ([result] + notes).joined(separator: "\n"))
  }

  // MARK: What remains of a former member

  static func foreignWorkloads(on name: String) -> String {
    "Workloads on \(name) run until the machine is stopped."
  }

  static func ownPods(haveEnded: Bool) -> String {
    haveEnded
      ? "Its pods have ended, and a new Kubernetes starts here."
      : "A new Kubernetes starts here. Reboot the machine to clear the network of the old pods."
  }

  static func removedNode(agentEndsContainers: Bool) -> String {
    let containers =
      agentEndsContainers
      ? "Its agent ends the containers there once it learns of this."
      : "Containers may go on there until the machine is stopped, or muster leave is run."
    return "Its Node is deleted and its kubelet's certificate revoked once an API server is ready. "
      + "\(containers) Watches that it has open go on; before you change Secrets, end them: muster "
      + "restart --all kube-apiserver"
  }

  static func caArchived(in path: String) -> String {
    "The old log, the objects and the Kubernetes CA with its key are in \(path). If the old "
      + "cluster goes on, delete ca.key and any automatic-backups there: that key still signs "
      + "certificates."
  }

  static func heldCAKey(_ name: String) -> String {
    "\(name) held the key of the Kubernetes CA and the secrets of its bundle, and may have kept "
      + "copies, which still sign certificates. Only if you cannot trust that machine, renew "
      + "bundle/ and replace the CA: muster kubernetes rotate-ca. For a Kubernetes that muster "
      + "does not run, follow its own manual."
  }

  static func kubeletCertificate(of name: String, validUntil end: Timestamp) -> String {
    "The kubelet's certificate of \(name) is valid until \(end.rfc3339), and a real API server "
      + "takes it until then: remove the Node object there as well."
  }

  static func lostAtRemoval(_ left: String) -> String {
    "warning: at its removal, \(left). See: muster status"
  }

  // MARK: Handovers

  static func onlyCopies(_ titles: [String], on name: String) -> String {
    "only \(name) has \(shortList(titles.sorted()))"
  }

  static func handoverUnknown(_ reason: any Error) -> String {
    "no other server says whether it has the images and keys (\(reason))"
  }

  static func handoverPreview(_ titles: [String]?, on name: String) -> String {
    guard let titles else {
      return "it is not known yet whether only \(name) has some images or keys"
    }
    return "\(onlyCopies(titles, on: name)); another server has to fetch that"
  }

  static func strandedWorker(_ name: String) -> String {
    "\(name) is out of contact, and may know no other server. The servers tell it once it is back"
  }
}
