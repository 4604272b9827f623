import Basics
import FeatureKit
import Membership
import Platform
import Projections
import Rules

/// Calls `notify.ping` each minute, while this server leads a cluster that works.
struct PingKeeper: Keeper {
  private static let gracePeriod = Duration.seconds(150)

  let condition: ConditionID = Ping.condition
  let duty = "call notify.ping"
  let spacing = Duration.seconds(1)
  let agent: any NodeAccess
  let log: any ControlPlaneAccess
  var schedule = Ping()
  var backoff = DeliveryBackoff()

  var signals: [VersionSignal] { [log.applied] }

  func alert(about reason: String, on node: String) -> Alert {
    Alert(
      condition, of: node, text: "on \(node), muster cannot \(duty): \(reason)",
      fix: "check that receiver, or name another: muster set notify.ping=URL")
  }

  mutating func pass(_ pass: inout KeeperPass) async throws {
    let cluster = await log.cluster()
    guard let digest = cluster.setup[\.pingURL] else {
      backoff = DeliveryBackoff()
      return pass.skip()
    }
    pass.again(after: ServerConcerns.interval)
    guard await log.isLeading() else {
      backoff = DeliveryBackoff()
      return pass.skip()
    }
    let now = pass.clock.now
    schedule.look(at: cluster, now: now, wall: agent.clock.wall)
    if now >= schedule.next, backoff.allowsAttempt(at: now), await isWorking(cluster) {
      await ping(try await Receiver(digest, on: agent), at: now)
    }
    if schedule.next > now { pass.again(after: schedule.next - now) }
    if let reason = backoff.reason {
      pass.suspect(alert(about: reason, on: pass.node), gracePeriod: Self.gracePeriod)
    }
  }

  private func isWorking(_ cluster: Cluster) async -> Bool {
    await log.takesWrites() && Ping.isAllowed(in: cluster, at: agent.clock.wall)
  }

  private mutating func ping(_ receiver: Receiver, at now: Instant) async {
    do {
      try await receiver.send(ReceiverRequest(ping: receiver.url))
      backoff = DeliveryBackoff()
      schedule.noteCall(at: now)
    } catch {
      backoff.note(error, at: agent.clock.now)
    }
  }
}
