import Basics
import Membership
import NodeKit

/// What `muster role` says.
enum RoleMessages {
  static func title(of role: RequestedRole) -> String {
    role == .arbiter ? "an arbiter" : "a \(role.noun)"
  }

  // MARK: Refusals and timeouts

  static let noLeader = APIError(
    "timed out: no leader is known; nothing was changed, try again", .timedOut)

  static func unknownRole(_ text: String) -> APIError {
    APIError("unknown role \"\(text)\": worker, control-plane or arbiter", .usage)
  }

  static func noAnswer(from member: Member, _ error: any Error) -> APIError {
    let reason = "cannot promote \(member.name): \(APIError(describing: error).error)"
    if error.exitStatus == .identity { return APIError(reason, code: .identity, .identity) }
    return APIError(
      "\(reason). Nothing was changed; make sure that its agent runs and can be reached at "
        + "\(member.record.endpoints.cluster), and try again", code: .nodeUnreachable, .unreachable)
  }

  static func lacksPrograms(_ member: Member, _ error: any Error) -> APIError {
    APIError(
      "cannot promote \(member.name): \(APIError(describing: error).error). Nothing was changed; "
        + "repeat the command, which keeps what has arrived", error.exitStatus)
  }

  static func notConnected(_ member: Member, _ problems: [String]) -> APIError {
    APIError(
      "cannot promote \(member.name): \(problems.joined(separator: "; ")). Servers "
        + "must reach one another: open the ports and try again; nothing was changed",
      code: .nodeUnreachable, .unreachable)
  }

  static func onlyServingAPIServer(_ member: Member) -> APIError {
    APIError(
      "cannot make \(member.name) an arbiter: it has the only API server that serves. Add another "
        + "server first: muster add-node", code: .lastApiserver, .dangerous)
  }

  static func notServingYet(_ member: Member, as role: NodeRole, _ reason: String) -> APIError {
    .timedOut(
      "\(member.name) is recorded as a \(role.noun) and does not serve as one yet "
        + "(\(reason)); it goes on by itself as soon as it can, see muster status")
  }

  static func notRecordedYet(_ member: Member) -> APIError {
    APIError(
      "timed out: \(member.name) has its new role, which the log will record by itself; see: "
        + "muster status", .timedOut)
  }

  // MARK: Progress and results

  static func contacting(_ member: Member) -> ProgressLine {
    ProgressLine(progress: "contact: \(member.name), \(member.record.endpoints.cluster)")
  }

  static func fetching(_ programs: [String], on name: String) -> ProgressLine {
    ProgressLine(progress: escapedForDisplay("get on \(name): \(programs.joined(separator: ", "))"))
  }

  static func asking(for member: Member, as role: NodeRole) -> ProgressLine {
    ProgressLine(progress: "ask the cluster: \(member.name) \(role.name)")
  }

  static func recorded(_ member: Member, as role: NodeRole) -> ProgressLine {
    ProgressLine(progress: "recorded: \(member.name) is a \(role.noun)")
  }

  static func takingUp(_ reason: String) -> ProgressLine {
    ProgressLine(progress: "take up role: \(reason)")
  }

  static func changed(_ member: Member, to role: RequestedRole) -> ProgressLine {
    ProgressLine(output: "\(member.name) is \(title(of: role)) now.")
  }

  static func unchanged(_ member: Member, as role: RequestedRole, pending: String?) -> ProgressLine
  {
    let remark = pending.map { "\nIt does not serve yet: \($0)" } ?? ""
    let state = "\(member.name) is \(title(of: role))"
    var line = ProgressLine(output: "\(state) already; nothing was changed.\(remark)")
    line.unchanged = state
    return line
  }
}
