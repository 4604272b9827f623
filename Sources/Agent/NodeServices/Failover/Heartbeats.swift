// A heartbeat is a UDP datagram to the port of a control-plane node's cluster API, with the ids of
// the cluster and of the sender. It proves nothing: a forged one can only keep muster from acting.

import AgentAPI
import Basics
import Membership
import Platform
import Replication

/// Sends this node's heartbeats.
struct HeartbeatSender: NodeService {
  let cluster: String
  let node: NodeID
  let targets: @Sendable () -> [NodeAddress]
  let clock: any ServiceClock

  func run() async {
    let sockets = [Host.ipv4(0), .ipv6(high: 0, low: 0)].map { DatagramSocket(on: $0, port: 0) }
    let beat = Array("\(cluster)\(node)".utf8)
    repeat {
      for target in targets().map(\.address) {
        sockets[target.host.isIPv6 ? 1 : 0]?.send(beat, to: target)
      }
    } while await clock.tick(every: LastContacts.interval)
  }
}

/// Notes the heartbeats of other members.
struct HeartbeatReceiver: NodeService {
  let cluster: String
  let node: NodeID
  let host: Host
  let port: UInt16
  let isMember: @Sendable (NodeID) -> Bool
  let signs: Shared<LastContacts>
  let clock: any ServiceClock

  func run() async {
    signs.replace(by: LastContacts(at: clock.now))
    var socket: DatagramSocket?
    repeat {
      socket = socket ?? DatagramSocket(on: host, port: port)
      let senders = (socket?.receive() ?? []).filter { $0.starts(with: cluster.utf8) }.compactMap {
        NodeID(String(decoding: $0.dropFirst(cluster.utf8.count), as: UTF8.self))
      }.filter(isMember)
      signs.withLock { for sender in senders + [node] { $0.hear(sender, at: clock.now) } }
    } while await clock.tick(every: .milliseconds(250))
  }
}
