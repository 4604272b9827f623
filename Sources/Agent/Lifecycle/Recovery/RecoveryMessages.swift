import Basics
import Membership
import NodeKit
import Projections

/// What `muster recover` and `muster rejoin` say. The advice before a recovery is `RecoveryGuide`.
enum RecoveryMessages {
  // MARK: recover

  static let unprintableReason = APIError(
    "--reason must be printable text of at most 1024 bytes", .usage)

  static func notInLog(_ name: String) -> APIError {
    APIError(
      "cannot recover here: the log of \(name) does not have it as a server. Run the "
        + "command on another one, or restore a backup", .dangerous)
  }

  static func ruledOut(_ reason: String) -> APIError {
    APIError(
      "cannot recover, and nothing was changed: \(reason)\n"
        + "next: once that has changed, look again: muster recover", .dangerous)
  }

  static func noPromise(from member: Member, _ error: any Error) -> APIError {
    let reason = APIError(describing: error).error
    return ruledOut("\(member.name) does not agree: \(reason)")
  }

  static func notRecovered(_ error: any Error, spaceProblem: String) -> APIError {
    var described = APIError(describing: error)
    described.error += ". Nothing was recovered: \(spaceProblem)"
    return described
  }

  static func notLeading(_ name: String) -> APIError {
    APIError("the recovery is recorded, but \(name) does not lead. See: muster status", .timedOut)
  }

  static func writingLog(of event: ClusterRecovered) -> ProgressLine {
    ProgressLine(progress: "write the log of incarnation \(event.incarnation)")
  }

  static func waiting(for followers: [String]) -> ProgressLine {
    ProgressLine(progress: "wait for \(joinedList(followers.sorted(), "and"))")
  }

  static func recovered(_ event: ClusterRecovered, _ cluster: Cluster, late: [String])
    -> ProgressLine
  {
    let name = cluster.name(of: event.voter)
    var lines = [
      "The cluster is recovered: \(name) leads incarnation \(event.incarnation), since event "
        + "\(event.index + 1)."
    ]
    if !late.isEmpty {
      lines.append("Still catching up: \(joinedList(late, "and")). See: muster status")
    }
    if cluster.apiServers.isEmpty { lines.append(RecoveryPlan.noAPIServer(on: name)) }
    lines += event.lost.map(cluster.name).sorted().map {
      "If \($0) comes back, run muster rejoin there. If not: muster remove-node \($0)"
    }
    return ProgressLine(output: lines.joined(separator: "\n"))
  }

  // MARK: rejoin

  static let isWorker = APIError(
    "cannot rejoin: a worker follows a recovery by itself. If the cluster does not know it, run "
      + "muster leave --local, then muster join", .refused)

  static func stillRuns(_ name: String, apartFrom peer: Member) -> APIError {
    APIError(
      "\(peer.name) has gone on without \(name), which still runs a control plane of its own. To "
        + "give up what changed here since: muster rejoin --force", .dangerous)
  }

  /// - Parameter problems: what each server has said.
  static func noInvitation(for name: String, _ problems: [String], isTurnedAway: Bool) -> APIError {
    let details = problems.isEmpty ? "" : " (\(problems.joined(separator: "; ")))"
    let advice =
      isTurnedAway
      ? "With a string from muster add-node: muster leave, then muster join"
      : "See: muster status"
    return APIError(
      "cannot rejoin, and nothing was changed: no node that \(name) knows has recovered the "
        + "cluster without it\(details). \(advice)", .dangerous)
  }

  static func notJoined(_ error: any Error) -> APIError {
    var described = APIError(describing: error)
    described.error +=
      ". If muster status here shows a cluster of its own, run muster add-node on a member, and "
      + "muster join here"
    return described
  }

  static func givingUp(_ loss: String) -> ProgressLine {
    ProgressLine(progress: "the cluster goes on without \(loss)")
  }

  static func archiving(in directory: String) -> ProgressLine {
    ProgressLine(progress: "keep the old log and objects in \(directory)")
  }

  static func archived(in directory: String) -> ProgressLine {
    ProgressLine(output: "What only this node had is in \(directory)")
  }
}
