import Basics
import Membership
import NodeKit

/// What a server says to a machine that asks to join. The operator reads it on that machine.
enum AdmissionMessages {
  static let malformed = APIError("cannot join: the request names no node or no known role", .usage)

  static let programsNotFetched = APIError(
    "cannot join: the cluster's binaries were not fetched; repeat the command", code: .programs,
    .unreachable)

  static let notAppliedYet = APIError(
    "this node has not received the join from the log yet; try again", code: .starting, .timedOut)

  static func wrongAddress(of kind: String, _ reason: Address.Invalid) -> APIError {
    APIError(
      "cannot join: the \(kind) address is wrong: \(reason)", code: .addressInvalid, .refused)
  }

  static func clocksDiffer(by offset: Duration) -> APIError {
    APIError(
      "cannot join: the clocks of the two machines differ by \(offset.wholeSeconds) s, more than "
        + "an hour; set them right first", code: .clock, .refused)
  }

  static func networksOverlap(_ overlap: String) -> APIError {
    APIError(
      "cannot join: \(overlap). Move the machine to another network, or begin a cluster with "
        + "another --pod-range and --service-range", code: .range, .refused)
  }

  static func cannotEncrypt(_ why: String) -> APIError {
    APIError(
      "cannot join, since the pods' traffic has to be encrypted: \(why)", code: .version, .refused)
  }

  /// After this error, the joining machine asks again by itself.
  static func unchecked(_ silentServers: [String]) -> APIError {
    APIError(silentServers.joined(separator: "; "), code: .unchecked, .timedOut)
  }

  /// The machine is a member, so it must not take this for a refusal. It asks again by itself.
  static func admittedWithoutAnswer(on server: String, _ error: any Error) -> APIError {
    APIError("\(server) cannot prepare its answer: \(error)", code: .failed, .timedOut)
  }

  static func unreachableWorker(_ problem: String) -> String {
    "\(problem). Its pods, kubectl logs, volumes and rollouts need that way in. Open its firewall. "
      + "If it is behind NAT, connect the machines by a VPN such as WireGuard, and give each its "
      + "address in the VPN with --address"
  }

  static func withoutKubernetes(_ name: String) -> String {
    "\(name) runs no Kubernetes yet, unlike its cluster; see: muster kubernetes status"
  }
}
