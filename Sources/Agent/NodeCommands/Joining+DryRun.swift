// The dry run before a join. It changes nothing, so a step that gets no answer is repeated.

import AgentAPI
import Membership
import NodeChanges
import NodeFiles
import NodeRuntime
import Platform

extension Joining {
  private static let pauseBetweenAttempts = Duration.milliseconds(500)

  /// Verifies the other side, and waits for it for as long as `--wait` says.
  /// - Returns: the intent, and whether it is that of an earlier attempt.
  func awaitIdentity(
    _ localJoin: LocalJoin, _ connection: JoinString, until deadline: Deadline,
    report: ProgressHandler
  ) async throws -> (JoinIntent, isRepeated: Bool) {
    report(ProgressLine(progress: "verify the cluster's identity"))
    return try await repeating(
      { try await prepare(localJoin, connection) }, until: deadline, report: report,
      after: { ($0 as? APIError)?.exitCode == .unreachable })
  }

  /// Returns the cluster's answer to a dry run. The joining node's own checks need that answer, so
  /// no join goes on without it.
  /// - Throws: the cluster's refusal; `APIError` with exit code 7 at the deadline.
  func awaitDryRun(
    _ localJoin: LocalJoin, _ intent: JoinIntent, _ connection: JoinString,
    until deadline: Deadline, report: ProgressHandler
  ) async throws -> JoinAnswer {
    var request = try joinRequest(intent, token: connection.token, dryRun: true)
    request.precedesJoin = localJoin.dryRun ? nil : true
    do {
      return try await repeating(
        {
          request.clock = Timestamp.now.milliseconds
          return try await send(request, intent, connection)
        }, until: deadline, report: report, after: Self.isUnanswered)
    } catch  where Self.isUnanswered(error) && !changes.isCancelled {
      throw APIError.timedOut(
        "the checks before the join got no answer (\(error)). Nothing was changed; repeat the "
          + "command, or add --wait 15m")
    }
  }

  /// Returns whether a request to join has neither been granted nor refused.
  static func isUnanswered(_ error: any Error) -> Bool {
    guard let error = error as? APIError else { return true }
    return error.exitCode == .timedOut || error.code == .starting
  }

  /// Repeats an attempt after errors that may pass. At the deadline, throws the last of them.
  private func repeating<Value>(
    _ attempt: () async throws -> Value, until deadline: Deadline, report: ProgressHandler,
    after mayPass: (any Error) -> Bool
  ) async throws -> Value {
    var isReported = false
    while true {
      do { return try await attempt() } catch  where mayPass(error) {
        if changes.isCancelled { throw APIError.cancelled }
        guard !deadline.hasPassed, !isStopping else { throw error }
        if !isReported { report(ProgressLine(progress: "no answer yet (\(error)), asking again")) }
        isReported = true
        try await Task.sleep(for: Self.pauseBetweenAttempts)
      }
    }
  }
}
