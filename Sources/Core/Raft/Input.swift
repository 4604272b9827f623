// The inputs of the core, and its reasons to reject one.

/// An input of the core. Its time is passed to `Machine.step` with it.
public enum Input: Sendable {
  /// Time passed. Due at `Machine.deadline` at the latest.
  case tick
  /// A message arrived. The host has authenticated its sender.
  case receive(Message)
  /// Append these entries, all or none. The core sets index and term.
  case propose([Entry])
  /// An append job became durable. Jobs are reported in the order in which they were handed out.
  case appended(AppendAck)
  /// The host has applied every entry up to and including this index.
  case applied(Index)
  /// Start an election now, if this node may lead.
  case campaign
  /// Transfer leadership to that member.
  case transferLeader(to: PeerID)
  /// The link to the leader closed. Prepare to elect another one (etcd's MsgForgetLeader).
  case forgetLeader
  /// A message to that member was lost.
  case unreachable(PeerID)
  /// A snapshot arrived at that member, or failed to.
  case snapshotReported(PeerID, failed: Bool)
  /// Confirm leadership for a linearizable read (dissertation §6.4). `Effects.reads` returns
  /// `context`, which must be unique for each node and start.
  case readIndex(context: UInt64)
  /// Whether this node may have forgotten votes or acknowledgements, as after an old or damaged
  /// disk. While it abstains it follows and receives the log, but no majority counts it.
  case abstain(Bool)
  /// Hold a unanimous election: too many voters abstain for a majority. All nodes with the log must
  /// agree, except the `missing` ones, which a person gave up. So must `others`: members that this
  /// log may not know yet.
  case campaignUnanimously(missing: [PeerID], others: [PeerID] = [])
  /// Enter that term: a peer remembers that this node was in it.
  case adoptTerm(Term)
}

/// The reason why a proposal or another request was rejected. Nothing was appended.
public enum Rejection: Error, Equatable, Sendable {
  /// This node does not lead. `leader` is the current leader, if known.
  case notLeader(leader: PeerID?)
  /// This node is not a member of the configuration.
  case notMember
  /// Leadership is being transferred to that member.
  case transferring(to: PeerID)
  /// The payload that is not yet applied has reached its limit, in bytes.
  case tailFull(limit: Int)
  /// The configuration change at that index is not yet applied.
  case changeInFlight(Index)
  /// A joint configuration accepts only an empty change.
  case alreadyJoint
  /// There is no joint configuration to leave.
  case notJoint
  /// The change itself is invalid. For example, it removes all voters.
  case invalidChange(String)
  /// A node outside the configuration sent a message that only members may send, or was named as a
  /// member.
  case unknownPeer(PeerID)
  /// A message that no correct member can have sent.
  case impossible(Message.Inconsistency)
}
