// What a node has to say, until the host collects it.

/// The messages and answers to reads that arose since the host last took the effects.
struct Outbox: Sendable {
  private let sender: PeerID
  private let holdsVoteRequests: Bool
  /// Whether new messages say that this node abstains.
  var abstains = false {
    didSet { if abstains != oldValue { standing += 1 } }
  }
  private var standing: UInt32 = 0

  /// Messages that may leave now.
  var immediate: [Message] = []
  /// Messages to others that wait for the next append job.
  var held: [Message] = []
  /// Messages to this node, which arrive with the ack of that job.
  var toSelf: [Message] = []
  /// See `AppendAck.positions`.
  var positions: [Int] = []
  var reads: [ReadState] = []

  init(options: Machine.Options) {
    sender = options.id
    holdsVoteRequests = options.persistsVoteBeforeCampaign
  }

  var needsAppendJob: Bool { !held.isEmpty || !toSelf.isEmpty }
  var isEmpty: Bool { immediate.isEmpty && reads.isEmpty && !needsAppendJob }

  func message(_ body: consuming Message.Body, to peer: PeerID, term: Term) -> Message {
    var message = Message(from: sender, to: peer, term: term, body)
    message.abstains = abstains
    message.standing = standing
    return message
  }

  mutating func post(_ body: consuming Message.Body, to peer: PeerID, term: Term) {
    if peer == sender {
      positions.append(held.count + toSelf.count)
      toSelf.append(message(body, to: peer, term: term))
    } else if isPromise(body) {
      held.append(message(body, to: peer, term: term))
    } else {
      immediate.append(message(body, to: peer, term: term))
    }
  }

  /// Passes a request on under the id of its origin, so that the leader answers that node.
  mutating func relay(_ body: Message.Body, from origin: PeerID, to leader: PeerID, term: Term) {
    var request = message(body, to: leader, term: term)
    request.from = origin
    immediate.append(request)
  }

  mutating func answer(_ read: QueuedRead, with index: Index, term: Term) {
    if read.origin == sender {
      reads.append(ReadState(index: index, context: read.context))
    } else {
      post(.readIndexResponse(index: index, context: read.context), to: read.origin, term: term)
    }
  }

  /// Returns whether the message asserts something that a crash must not undo (dissertation §3.8).
  private func isPromise(_ body: Message.Body) -> Bool {
    switch body {
    case .appendResponse, .voteResponse: true
    case .vote(let request): holdsVoteRequests && !request.isPreVote
    default: false
    }
  }
}

extension Array {
  /// Moves the elements out, and leaves the array empty.
  mutating func drain() -> Self {
    guard !isEmpty else { return [] }
    var elements = Self()
    swap(&elements, &self)
    return elements
  }
}
