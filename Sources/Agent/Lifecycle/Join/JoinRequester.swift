import Basics
import Membership
import NodeKit
import Platform

/// The part of a join in which the machine talks to the server: it verifies the server, makes a dry
/// run, fetches the programs, and asks for membership. Only the last step changes the cluster.
struct JoinRequester {
  /// The server has admitted this machine, or would do so.
  struct Grant {
    let intent: JoinIntent
    let answer: JoinAnswer
    let timeLeft: Countdown
  }

  let node: any JoinAccess
  let join: LocalJoin
  let connection: JoinString
  let report: ProgressHandler

  /// - Parameter timeout: Neither `--wait` nor the download of programs uses it up.
  func request(timeout: Duration) async throws -> Grant {
    await node.waitForOwnPrograms()
    let wait = node.countdown(Duration(requested: join.waitSeconds ?? 0))
    let checks = node.countdown(wait.remaining + timeout)
    let certificate = try await verifyServer(within: wait)

    var intent: JoinIntent
    var timeLeft = min(timeout, checks.remaining)
    // An intent is saved only once it has passed the checks below.
    if let earlier = try node.intents.load(JoinIntent.self), JoinRules.repeats(earlier, join) {
      intent = earlier
    } else {
      intent = JoinIntent(join, certificate: certificate.der)
      intent.isUnused = await (node.runningReplica?.cluster()).map(JoinRules.isUnused) ?? false
      let answer = try await dryRun(intent, within: checks)
      try await requireReachableServers(in: answer)
      timeLeft = min(timeout, checks.remaining)
      if intent.arbiter != true {
        intent.programs = try await node.preparePrograms(
          for: answer, connection, as: intent.worker ? .worker : .controlPlane,
          isDryRun: join.dryRun, report: report)
      }
    }

    if node.changes.isCancelled { throw APIError.cancelled }
    let time = node.countdown(timeLeft)
    if !join.dryRun {
      intent.limit = time.stored
      try node.intents.save(intent)
    }
    return Grant(
      intent: intent, answer: try await askForMembership(intent, within: time), timeLeft: time)
  }

  /// Verifies the server before any secret is sent to it.
  private func verifyServer(within wait: Countdown) async throws -> ServerCertificate {
    report(JoinMessages.verifying)
    let certificate = try await repeating(within: wait, after: { $0.exitStatus == .unreachable }) {
      do { return try await node.fetchCertificate(of: connection) } catch {
        throw error.exitStatus == .identity
          ? JoinMessages.wrongCertificate(at: connection) : JoinMessages.cannotConnect(error)
      }
    }
    let isOwnAddress =
      Int(connection.port) == node.settings.clusterPort && node.ownHosts.contains(connection.host)
    try JoinRules.requireOtherNode(certificate, at: connection, isOwnAddress: isOwnAddress)
    return certificate
  }

  /// This machine's own checks need the answer, so no join goes on without it.
  private func dryRun(_ intent: JoinIntent, within time: Countdown) async throws -> JoinAnswer {
    var request = try node.joinRequest(for: intent, token: connection.token, isDryRun: true)
    request.precedesJoin = join.dryRun ? nil : true
    do {
      return try await repeating(within: time, after: JoinRules.isUnanswered) {
        try await requireCurrentServer(for: intent)
        return try await send(request, for: intent)
      }
    } catch  where JoinRules.isUnanswered(error) && !node.changes.isCancelled {
      throw JoinMessages.checksUnanswered(error)
    }
  }

  /// A server of an earlier release would admit this machine, and then get no link with it.
  private func requireCurrentServer(for intent: JoinIntent) async throws {
    let answer = try await call(API.version, for: intent)
    try VersionRules.requireCurrentRelease(answer["version"] ?? "", of: "the server", to: "join")
  }

  private func requireReachableServers(in answer: JoinAnswer) async throws {
    let servers = JoinRules.servers(in: answer, isWorker: join.worker)
    let tried = await Reachability(node).reach(servers, as: join.name)
    for warning in try JoinRules.judge(tried, of: answer, isWorker: join.worker) {
      report(.warning(warning))
    }
  }

  /// Asks until there is an answer. The intent stays only while the outcome is unknown.
  private func askForMembership(_ intent: JoinIntent, within time: Countdown) async throws
    -> JoinAnswer
  {
    if let answer = intent.answer { return answer }
    let role = RequestedRole(isWorker: intent.worker, isArbiter: intent.arbiter)
    report(JoinMessages.asking(as: role, intent.name ?? node.name, at: node.settings.address))
    do {
      return try await repeating(
        every: .milliseconds(200), within: time, after: JoinRules.isUnanswered
      ) {
        let request = try node.joinRequest(
          for: intent, token: connection.token, isDryRun: join.dryRun)
        return try await send(request, for: intent)
      }
    } catch {
      let isOver = node.changes.isCancelled || !(JoinRules.isUnanswered(error) || node.isStopping)
      guard isOver else {
        throw JoinMessages.outcomeUnknown(JoinMessages.silence(error, of: connection))
      }
      if !join.dryRun { try node.intents.drop(.join) }
      throw error
    }
  }

  private func send(_ request: JoinRequest, for intent: JoinIntent) async throws -> JoinAnswer {
    var request = request
    request.clock = node.clock.wall.milliseconds
    return try await call(API.admit(request), for: intent)
  }

  private func call<Answer: Decodable>(_ route: Route<some Any, Answer>, for intent: JoinIntent)
    async throws -> Answer
  {
    guard let address = Address(host: connection.host, port: connection.port) else {
      throw JoinMessages.portIsZero
    }
    let answer = try await node.send(
      route, to: address, certificate: intent.certificate, timeout: .seconds(15))
    return try JSON.decode(Answer.self, answer)
  }

  /// Repeats an attempt after errors that may pass. When the time is over, throws the last of them.
  private func repeating<Value>(
    every pause: Duration = .milliseconds(500), within time: Countdown,
    after mayPass: (any Error) -> Bool, _ attempt: () async throws -> Value
  ) async throws -> Value {
    var isReported = false
    while true {
      do { return try await attempt() } catch  where mayPass(error) {
        if node.changes.isCancelled { throw APIError.cancelled }
        guard !time.hasEnded, !node.isInterrupted else { throw error }
        if !isReported {
          report(JoinMessages.askingAgain(JoinMessages.silence(error, of: connection)))
        }
        isReported = true
        try await node.pause(pause)
      }
    }
  }
}
