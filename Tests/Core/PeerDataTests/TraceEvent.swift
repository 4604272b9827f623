import Raft

/// Something that a node did. A directive's output and the messages it sends both follow from its
/// events.
enum TraceEvent {
  case tookEffects(EffectsBatch)
  case wrote(AppendJob, node: PeerID)
  case applied([Entry], node: PeerID)
  case sent(Message)
  case received(QueuedMessage)
  case dropped(QueuedMessage)
  case rejectedProposal
  case rejectedOutsider

  var outgoing: [QueuedMessage] {
    switch self {
    case .tookEffects(let batch): batch.messages.map(QueuedMessage.init)
    case .wrote(let job, let node): QueuedMessage.replies(of: job, to: node)
    case .applied(let entries, let node): [QueuedMessage(to: node, .applied(entries))]
    case .sent(let message): [QueuedMessage(message)]
    case .received, .dropped, .rejectedProposal, .rejectedOutsider: []
    }
  }

  var text: String {
    switch self {
    case .tookEffects(let batch): batch.text
    case .wrote(let job, let node):
      storageText(Renderer.appendWork(job, of: node, withReplies: false))
    case .applied(let entries, let node):
      storageText(Renderer.applyWork(entries, of: node, withReplies: false))
    case .sent(let message): Renderer.message(message)
    case .received(let message): Renderer.queuedMessage(message)
    case .dropped(let message): "dropped: " + Renderer.queuedMessage(message)
    case .rejectedProposal: "raft proposal dropped"
    case .rejectedOutsider: "raft: cannot step as peer not found"
    }
  }

  private func storageText(_ job: String) -> String {
    (["Processing:", job, "Responses:"] + outgoing.map { Renderer.queuedMessage($0) })
      .joined(separator: "\n")
  }
}

/// The result of one `takeEffects`, with the changes since the previous one.
struct EffectsBatch {
  var node: PeerID
  var effects: Effects
  var isAsynchronous: Bool
  /// Nil if neither role nor leader changed.
  var newStatus: TraceNode.Status?
  var changesTermOrVote: Bool

  /// The messages that wait for no later directive.
  var messages: [Message] {
    effects.messages + (isAsynchronous ? [] : effects.append?.released ?? [])
  }

  var text: String {
    let job = effects.append
    let entries = job?.entries ?? []
    let parts = [
      newStatus.map { "Lead:\($0.leader ?? 0) State:\(Renderer.state($0.role))" },
      job?.hardState.map { "HardState " + Renderer.hardState($0) },
      section("Entries:", entries.map(Renderer.entry)),
      job?.snapshot.map { "Snapshot " + Renderer.snapshot($0) },
      section("CommittedEntries:", effects.committed.map(Renderer.entry)),
      section("Messages:", messages.map { Renderer.message($0) } + storageRequests),
    ]
    // The core also syncs for a snapshot alone. The recorded flag does not count snapshots.
    let mustSync =
      job?.snapshot == nil ? job?.mustSync == true : changesTermOrVote || !entries.isEmpty
    return section("Ready MustSync=\(mustSync):", parts.compactMap { $0 }) ?? "<empty Ready>"
  }

  private var storageRequests: [String] {
    guard isAsynchronous else { return [] }
    let write = effects.append.map { [Renderer.appendWork($0, of: node, withReplies: true)] } ?? []
    if effects.committed.isEmpty { return write }
    return write + [Renderer.applyWork(effects.committed, of: node, withReplies: true)]
  }

  private func section(_ title: String, _ lines: [String]) -> String? {
    lines.isEmpty ? nil : ([title] + lines).joined(separator: "\n")
  }
}
