// Frames between nodes, and what can happen to them.

import Basics
import Membership
import Raft
import Replication

extension World {
  /// Sends a frame.
  /// - Parameter judged: Whether the invariants were already checked for this message.
  func send(
    _ delivery: ReplicaEffects.Delivery, from node: SimulatedNode, judged: Bool = false
  ) throws(Violation) {
    if !judged, case .raft(let message) = delivery.frame { try invariants.sent(message, by: node) }
    guard let to = indexes[delivery.to] else { return }
    statistics.frames += 1
    if network.isCut(node.index, to) || hitsFrame(perMillion: options.lossRate) { return }
    if hitsFrame(perMillion: options.corruptionRate) {
      return corrupt(delivery.frame, from: node, to: nodes[to])
    }
    let bytes = options.encodes ? delivery.frame.encoded() : nil
    let packet = FrameInFlight(
      from: node.id, boot: node.boot, frame: altered(delivery.frame), bytes: bytes,
      epoch: network.epoch(node.index, to))
    dispatch(packet, from: node.index, to: to)
    if networkDice.chance(perMillion: options.duplicationRate) {
      dispatch(packet, from: node.index, to: to)
    }
  }

  private func hitsFrame(perMillion rate: UInt64) -> Bool {
    !isNetworkCalm && networkDice.chance(perMillion: rate)
  }

  private func dispatch(_ packet: FrameInFlight, from: Int, to: Int) {
    var delay = networkDice.between(options.delay.lowerBound, options.delay.upperBound)
    if hitsFrame(perMillion: options.stragglerRate) {
      delay += networkDice.spread(millisecond, 3 * second)
    }
    let time = network.arrival(from, to, at: now + delay, inOrder: !options.reorders)
    queue.push(.arrival(to, packet), at: time)
  }

  func arrive(_ packet: FrameInFlight, at node: SimulatedNode) throws(Violation) {
    guard let from = indexes[packet.from] else { return }
    if network.isCut(from, node.index) || packet.boot <= nodes[from].fencedBoot { return }
    if !options.reorders, packet.epoch != network.epoch(from, node.index) { return }
    guard node.isUp else {
      // Nobody listens there, so the sender's connection is refused.
      if networkDice.chance(percent: 20), nodes[from].isUp {
        post(.linkClosed(node.id), to: nodes[from])
      }
      return
    }
    guard mayDeliver(packet, at: node, from: nodes[from]) else { return }
    var frame = packet.frame
    if let bytes = packet.bytes, !options.altersFrames {
      do throws(MalformedData) {
        frame = try Frame(decoding: bytes)
      } catch {
        throw Violation(.codec, "\(packet.frame) is malformed: \(error)")
      }
      if frame != packet.frame {
        throw Violation(.codec, "\(packet.frame) became \(frame)")
      }
    }
    post(.frame(from: packet.from, frame), to: node)
  }

  /// Returns whether a frame may be delivered. A peer's first frame on a new link is its record of
  /// this node; earlier frames, and those of an earlier start, are dropped.
  private func mayDeliver(
    _ packet: FrameInFlight, at node: SimulatedNode, from peer: SimulatedNode
  ) -> Bool {
    let opened = node.host.openStarts[peer.index] ?? 0
    let isFirst = if case .peerRecord = packet.frame { true } else { false }
    // The record from an earlier start was lost with its link.
    if isFirst, peer.isUp, peer.boot != packet.boot { return false }
    if opened == packet.boot { return true }
    guard packet.boot > opened else { return false }
    if isFirst {
      node.host.openStarts[peer.index] = packet.boot
      return true
    }
    guard peer.isUp, peer.boot == packet.boot else { return false }
    // The record was lost, so the link is opened again.
    post(.greeted(node.id, node.greeting), to: peer)
    return false
  }

  /// Flips bits in a frame. The link detects that and breaks; if it did not, the decoder would
  /// still have to cope.
  private func corrupt(_ frame: Frame, from node: SimulatedNode, to peer: SimulatedNode) {
    statistics.corrupted += 1
    var bytes = frame.encoded()
    if networkDice.chance(percent: 20) { bytes.removeLast(networkDice.below(bytes.count + 1)) }
    for _ in 0...networkDice.below(3) where !bytes.isEmpty {
      bytes[networkDice.below(bytes.count)] ^= UInt8(1 << networkDice.below(8))
    }
    let isReadable = (try? Frame(decoding: bytes)) != nil
    note(9, UInt64(node.index), UInt64(peer.index), isReadable ? 1 : 0) {
      "a frame from \(node.name) to \(peer.name) is corrupted"
    }
    reset(node, peer)
  }

  /// Resets a connection: frames in flight are lost, and both ends are told.
  func reset(_ a: SimulatedNode, _ b: SimulatedNode) {
    network.close(a.index, b.index)
    for (node, peer) in [(a, b), (b, a)] where node.isUp {
      let delay = networkDice.between(50 * microsecond, 20 * millisecond)
      schedule(.linkClosed(peer: peer.id), at: node, after: delay)
    }
  }

  /// Returns what a network with a planted bug makes of a frame.
  private func altered(_ frame: Frame) -> Frame {
    if options.plantedBug == .turnsVotes, case .raft(var message) = frame,
      case .voteResponse(let response) = message.body, response.rejected
    {
      message.body = .voteResponse(.init(isPreVote: response.isPreVote))
      return .raft(message)
    }
    guard options.plantedBug == .altersEntries, networkDice.chance(percent: 2),
      case .raft(var message) = frame, case .append(var append) = message.body,
      let entry = append.entries.first, var envelope = try? Envelope(decoding: entry.payload)
    else { return frame }
    envelope.time = envelope.time + .seconds(1)
    append.entries[0].payload = envelope.encoded()
    message.body = .append(append)
    return .raft(message)
  }
}
