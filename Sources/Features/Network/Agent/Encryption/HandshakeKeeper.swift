import Basics
import FeatureKit
import Kubernetes
import Membership
import Platform
import PodNetwork
import Projections

/// Reports the peers with which WireGuard has no session, and gives them a fresh start.
struct HandshakeKeeper: Keeper {
  private static let restartInterval = Duration.seconds(60)

  let condition: ConditionID = "handshakes"
  let duty = "watch WireGuard's handshakes"
  let node: NodeID
  let components: any ComponentAccess
  let calls: NetworkCalls
  var detector = StaleHandshakeDetector()
  var nextRestart = Instant.zero

  var signals: [VersionSignal] { [calls.shared.appliedChanges] }

  mutating func pass(_ pass: inout KeeperPass) async throws {
    let nodes = calls.shared.applied.value
    guard let own = nodes.first(where: { $0.node == node }), own.key != nil, own.stage != .opened
    else { return pass.skip() }
    pass.again(after: .seconds(10))
    let handshakes = try await WireGuardDevice.handshakes()
    let silent = detector.silentPeers(in: handshakes, at: pass.clock.now)
    let hasProbes = await components.networkRequirements.hasProbes
    for peer in nodes.sorted(by: { $0.address < $1.address }) {
      guard peer.key.map(silent.contains) == true, let host = peer.host else { continue }
      // A node that is down has its own report. Only with probes can this node tell.
      let probed = ProbingNode(id: peer.node, isIPv6: host.isIPv6)
      guard let name = hasProbes ? await calls.nameIfExpected(probed) : "\(host)" else { continue }
      pass.report(
        Alert(
          condition, of: pass.node,
          text: "\(pass.node) gets no WireGuard handshake with \(name) at UDP port "
            + "\(WireGuardDevice.port)",
          fix: "if that node is up, open UDP port \(WireGuardDevice.port) between all nodes, also "
            + "at their provider"))
    }
    // WireGuard takes the handshakes of a peer whose clock has gone back for replays.
    let stale = silent.filter { handshakes[$0] != 0 }
    guard !stale.isEmpty, pass.clock.now >= nextRestart else { return }
    nextRestart = pass.clock.now + Self.restartInterval
    defer { calls.shared.probeRequests.withLock { $0.repair = true } }
    for key in stale.sorted() { try await WireGuardDevice.forget(peer: key) }
  }
}
