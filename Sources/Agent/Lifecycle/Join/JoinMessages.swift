import Basics
import Membership
import NodeKit

/// What `muster join` says.
enum JoinMessages {
  // MARK: Refusals

  static let isWorker = APIError(
    "cannot join: this node is a worker of a cluster; run `muster leave` first", code: .member,
    .dangerous)

  static let portIsZero = APIError("cannot join: the port is 0", .usage)

  static func invalidName(_ name: String, _ reason: NodeName.Invalid) -> APIError {
    APIError("the node name \(quoted(name)) cannot be used: \(reason)", .usage)
  }

  static func hasOtherMembers(_ names: [String]) -> APIError {
    APIError(
      "cannot join: this node's own cluster has other members (\(names.joined(separator: ", "))); "
        + "run `muster leave` first", code: .member, .dangerous)
  }

  /// Most likely the command was meant for another machine, and the usual advice to leave first
  /// would cost a member.
  static func alreadyMember(_ file: NodeFile, named name: String, in path: String) -> APIError {
    let other: RequestedRole = file.role == .worker ? .controlPlane : .worker
    return APIError(
      "cannot join: \(name) is already a member: wrong machine? Type the command on the machine "
        + "that is to join this cluster. If this machine is a copy of \(name), stop its agent, "
        + "move \(path) aside and start it again: it is a new node then. To change its role, run "
        + "on a server: muster role \(name) \(other.rawValue)", code: .member, .dangerous)
  }

  static func itself(_ connection: JoinString) -> APIError {
    APIError(
      "cannot join: \(connection.address) is this node itself; run the command on the node that is "
        + "to join", code: .itself, .dangerous)
  }

  static func copy(of connection: JoinString) -> APIError {
    APIError(
      "cannot join: \(connection.address) has the identity of this node, which is a copy of it",
      code: .copy, .refused)
  }

  /// Its first sentences are MicroK8s's.
  static func wrongCertificate(at connection: JoinString) -> APIError {
    APIError(
      "Joining cluster failed. Could not verify the identity of \(connection.host): it presents "
        + "another certificate than CHECK says; nothing was sent to it. Take a fresh string from "
        + "add-node, and make sure that the address is right", code: .identity, .identity)
  }

  static func cannotConnect(_ reason: any Error) -> APIError {
    APIError(
      "cannot join: \(reason). Make sure that its agent runs and can be reached, or take a string "
        + "from another node of that cluster: muster add-node", code: .connect, .unreachable)
  }

  static func unreachable(_ problems: [String], isWorker: Bool) -> APIError {
    let rule =
      isWorker
      ? "A worker must reach the control plane" : "Servers must reach one another"
    return APIError(
      "cannot join: \(problems.joined(separator: "; ")). \(rule): open the ports, or give the "
        + "agent that cannot be reached an address that the others can reach (--address, with "
        + "--listen where that is not its own), and try again; nothing was changed, and the token "
        + "still counts", code: .unreachable, .unreachable)
  }

  // MARK: Timeouts

  static let stillUnderWay = APIError.timedOut(
    "the join is still under way; the same command again attaches to it")

  static let roleNotStarted = APIError.timedOut(
    "this node is a member, but has not started its role yet. Repeat the command to wait for that "
      + "and its hooks")

  static func checksUnanswered(_ reason: any Error) -> APIError {
    .timedOut(
      "the checks before the join got no answer (\(reason)). Nothing was changed; repeat the "
        + "command, or add --wait 15m")
  }

  /// Returns why a request has no answer.
  static func silence(_ error: any Error, of connection: JoinString) -> String {
    let isUndecided = [.timedOut, .noLeader].contains((error as? APIError)?.code)
    return isUndecided ? "\(connection.host) found no leader to decide it" : "\(error)"
  }

  static func outcomeUnknown(_ reason: String) -> APIError {
    .timedOut(
      "\(reason); whether this node is a member is unknown. If it is, the agent finishes the join "
        + "by itself; if not, the same command again asks once more")
  }

  static func logNotArrived(_ applied: UInt64, of index: UInt64) -> APIError {
    .timedOut(
      "this node is a member, but the log has not arrived (\(applied) of "
        + "\(index) events). It goes on by itself, and the same command again waits for it. To see "
        + "what is wrong: `muster doctor`")
  }

  // MARK: Progress and results

  static let verifying = ProgressLine(progress: "verify the cluster's identity")
  static let attaching = ProgressLine(progress: "this join is under way already: wait for it")
  static let renewingIdentity = ProgressLine(
    progress: "this node is a copy of another one, so it gets a new identity")
  static let volumesStay = ProgressLine(
    progress: "note: local (hostpath) volumes stay on their node")
  static let kubernetesStarts = ProgressLine(
    progress: "Kubernetes is starting; muster status shows when it is ready")
  static let success = ProgressLine(output: LocalJoin.successLine)

  static func contacting(_ connection: JoinString) -> ProgressLine {
    ProgressLine(output: "Contacting cluster at \(connection.host)")
  }

  static func twoServers(dependingOn voter: String) -> ProgressLine {
    ProgressLine(
      progress: "note: two servers are no safer than one: losing \(voter) stops the cluster. High "
        + "availability needs a third, which may be a small machine that joins with --arbiter. To "
        + "invite it: muster add-node")
  }

  static func alreadyJoined(_ name: String) -> ProgressLine {
    ProgressLine(
      unchanged: "\(name) has already joined with this string; if another machine should join, run "
        + "the command there")
  }

  static func isMember(_ name: String, in path: String) -> ProgressLine {
    ProgressLine(
      unchanged: "\(name) is a member of that cluster, and the token is not spent. If this machine "
        + "is a copy of \(name), stop its agent, move \(path) aside, and repeat the command")
  }

  static func asking(as role: RequestedRole, _ name: String, at host: Host) -> ProgressLine {
    ProgressLine(progress: "ask to join as the \(role.noun) \(name), at \(host)")
  }

  static func askingAgain(_ reason: String) -> ProgressLine {
    ProgressLine(progress: "no answer yet (\(reason)), asking again")
  }

  static func clocksDiffer(by offset: Duration) -> ProgressLine {
    .warning("the clocks differ by \(offset.wholeMilliseconds) ms")
  }

  static func copying(percent: UInt64? = nil) -> ProgressLine {
    ProgressLine(progress: "copy the cluster's state" + (percent.map { ": \($0)%" } ?? ""))
  }

  static func wouldAdmit(_ answer: JoinAnswer) -> ProgressLine {
    ProgressLine(
      output: "\(answer.name) would admit this node to cluster \(answer.cluster); nothing was "
        + "changed.")
  }

  static func keepsRole(_ name: String, _ held: RequestedRole, insteadOf asked: RequestedRole)
    -> ProgressLine
  {
    func title(_ role: RequestedRole) -> String {
      "\(role == .arbiter ? "an" : "a") \(role.noun)"
    }
    return .warning(
      "\(name) is \(title(held)), and a repeated join does not make it \(title(asked)). To change "
        + "that, run on a server: muster role \(name) \(asked.rawValue)")
  }

  static func workerUsage(_ directory: DataDirectory) -> ProgressLine {
    ProgressLine(
      output: """
        The node has joined the cluster and will appear in the nodes list in a few seconds.

        This worker reaches the API servers through its proxy, which follows changes by itself.
        If a load balancer stands in front of the API servers, set --refresh-interval 0 in
        \(directory.proxyArguments)
        and then put its address into
        \(directory.provider)
        """)
  }
}
