import Raft

/// A message on its way to a node, from another node or from the node's own storage. As in
/// etcd-io/raft, asynchronous storage responds with messages.
struct QueuedMessage {
  enum Content {
    case message(Message)
    /// A part of an append job's ack. The snapshot is only for the output.
    case appended(AppendAck, Snapshot?)
    case applied([Entry])
  }

  var to: PeerID
  var content: Content

  init(_ message: Message) {
    to = message.to
    content = .message(message)
  }

  init(to: PeerID, _ content: Content) {
    self.to = to
    self.content = content
  }

  /// Returns the sender as etcd-io/raft records it: for a leadership transfer, the target.
  private static func sender(_ message: Message) -> PeerID {
    if case .transferLeader(let target) = message.body { target } else { message.from }
  }

  /// Whether the message comes from the node itself. Such messages are never lost.
  var isLocal: Bool {
    if case .message(let message) = content { Self.sender(message) == to } else { true }
  }

  var kind: String {
    switch content {
    case .message(let message): Renderer.kind(message)
    case .appended(let ack, _): ack.toSelf.first.map(Renderer.kind) ?? "MsgStorageAppendResp"
    case .applied: "MsgStorageApplyResp"
    }
  }

  /// Returns all messages that an append job releases, in order.
  static func replies(of job: AppendJob, to id: PeerID) -> [QueuedMessage] {
    var messages = job.released.map(QueuedMessage.init)
    for piece in job.ack.pieces {
      let message = QueuedMessage(to: id, .appended(piece, job.snapshot))
      messages.insert(message, at: min(piece.positions.first ?? messages.count, messages.count))
    }
    return messages
  }
}
