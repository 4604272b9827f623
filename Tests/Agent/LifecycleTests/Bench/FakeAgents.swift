import Basics
import Membership
import NodeKit
import Platform

@testable import Lifecycle

/// Some machines on one network. The first ones form a cluster that runs Kubernetes, led by n1.
final class FakeAgents: Sendable {
  let calls = Calls()
  private let machines = Shared<[FakeAgent]>([])

  /// Forming a cluster costs more than most acts do, so each size is formed once.
  private static let formed = Shared<[[Int]: Cluster]>([:])

  /// Adds one more machine, which is a cluster of its own.
  init(servers: Int, workers: Int = 0) {
    let roles =
      Array(repeating: NodeRole.controlPlane, count: servers)
      + Array(repeating: .worker, count: workers)
    machines.replace(by: (1...roles.count + 1).map { FakeAgent(number: $0, at: self) })
    let cluster = Self.formed.value[[servers, workers]] ?? form(with: roles)
    Self.formed.withLock { $0[[servers, workers]] = cluster }
    let log = FakeLog(cluster, clock: calls.clock)
    for (machine, role) in zip(machines.value, roles) { machine.enter(log, as: role) }
  }

  private func form(with roles: [NodeRole]) -> Cluster {
    for (machine, role) in zip(machines.value, roles).dropFirst() {
      log.require(.join(.init(node: machine.record(as: role), secret: Digest(secret: invite()))))
      machine.enter(log, as: role)
    }
    log.require(.setUp(.settingsRecorded(Setting.list(["pod-range": "10.244.0.0/16"]))))
    followLog()
    return log.cluster
  }

  /// The machine with that number, from 1 on.
  subscript(number: Int) -> FakeAgent { machines.value[number - 1] }

  var newcomer: FakeAgent { self[machines.value.count] }
  /// The log that n1 has.
  var log: FakeLog { self[1].log }

  func machine(at address: Address) throws -> FakeAgent {
    guard let machine = machines.value.first(where: { $0.settings.address == address.host }),
      machine.state.value.isOn
    else { throw Failure("cannot connect to \(address)", .unreachable) }
    return machine
  }

  func switchOff(_ numbers: Int...) {
    for machine in numbers.map({ self[$0] }) {
      machine.state.withLock { $0.isOn = false }
      machine.log.absent.withLock { _ = $0.insert(machine.id) }
    }
  }

  /// Returns the secret of a new invitation for one node.
  func invite(to log: FakeLog? = nil) -> String {
    let log = log ?? self.log
    let secret = hex(Random.bytes(16))
    let token = TokenIssued(
      id: TokenID(log.cluster.lastIndex),
      secrets: [.init(hash: Digest(secret: secret), roles: [.controlPlane, .worker])], uses: 1,
      expires: nil)
    log.require(.issueToken(token))
    return secret
  }

  /// Returns what `muster add-node` prints on a server.
  func connectionString(at server: FakeAgent) -> String {
    "\(server.settings.clusterAddress)/\(invite(to: server.log))/\(server.certificateCheck)"
  }

  /// Has every machine do what its log says, as agents do by themselves.
  func followLog() { for machine in machines.value { machine.followLog() } }

  /// Lets the agents finish or drop what commands have left, as they do by themselves.
  func settle() async throws {
    for machine in machines.value where machine.state.value.isOn {
      let pending = PendingIntents(machine)
      for kind in PendingIntent.allCases where pending.isWaiting(kind) {
        switch try await pending.isAccepted(kind) {
        case true?: try await pending.finish(kind)
        case false?: try pending.drop(kind)
        case nil: break
        }
      }
      while machine.advanceRollout() {}
    }
    followLog()
  }

  /// What an operator can see of all machines and their clusters, a line for each.
  var picture: [String] { machines.value.map(\.picture) }
}
