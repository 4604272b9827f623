// A heartbeat is a UDP datagram to the port of a control-plane node's cluster API.
// `HeartbeatWriter` makes it, and `HeartbeatJudge` decides whether it counts.

import Basics
import Membership
import NodeKit
import Platform
import Rules
import Transport

/// Sends this node's heartbeats.
struct HeartbeatSender: NodeService {
  let cluster: String
  let node: NodeID
  let identity: NodeIdentity
  let targets: @Sendable () -> [NodeAddress]
  let clock: any ServiceClock

  /// How long a server takes to answer.
  private static let answerTime = Duration.milliseconds(400)

  func run() async {
    let sockets = [Host.ipv4(0), .ipv6(high: 0, low: 0)].map { DatagramSocket(on: $0, port: 0) }
    var writer = HeartbeatWriter(cluster: cluster, node: node, identity: identity)
    func beat() {
      for socket in sockets {
        socket?.receive { answer in
          writer.read(answer)
          return nil
        }
      }
      for target in targets() {
        for datagram in writer.beat(to: target.key, nonce: Random.number(), at: clock.now) {
          sockets[target.address.host.isIPv6 ? 1 : 0]?.send(datagram, to: target.address)
        }
      }
    }
    // The first heartbeat only asks for an answer, so the second one follows early.
    beat()
    guard await clock.sleep(Self.answerTime) else { return }
    repeat { beat() } while await clock.tick(every: Outage.heartbeatInterval)
  }
}

/// Notes the heartbeats of other members.
struct HeartbeatReceiver: NodeService {
  let cluster: String
  let node: NodeID
  let identity: NodeIdentity
  let host: Host
  let port: UInt16
  let members: @Sendable () -> MemberDirectory
  let signs: Shared<LastContacts>
  let clock: any ServiceClock

  func run() async {
    signs.replace(by: LastContacts(at: clock.now))
    var judge = HeartbeatJudge(cluster: cluster, identity: identity, run: Random.number())
    var socket: DatagramSocket?
    repeat {
      socket = socket ?? DatagramSocket(on: host, port: port)
      let directory = members()
      let senders = HeartbeatJudge.Senders(
        owner: { directory.member($0)?.id },
        isPlain: { directory.runs($0, before: HeartbeatJudge.firstRelease) })
      var alive = [node]
      socket?.receive { datagram in
        let verdict = judge.judge(datagram, from: senders, at: clock.now)
        if let sender = verdict.alive { alive.append(sender) }
        return verdict.answer
      }
      signs.withLock { for sender in alive { $0.hear(sender, at: clock.now) } }
    } while await clock.tick(every: .milliseconds(250))
  }
}
