import Raft

/// The host of one `Machine`. The state that it replicates is a list of words.
final class ExampleNode {
  struct Halted: Error { let reason: String }

  let log: MemoryLog
  private(set) var machine: Machine
  private(set) var words: [String] = []

  /// Starts a node. The words are not stored, so it applies its log from the beginning.
  init(id: PeerID, log: MemoryLog, at time: Time) {
    self.log = log
    machine = Machine(
      options: Machine.Options(id: id, seed: id + time.monotonic),
      configuration: Configuration(voters: [1, 2, 3]), hardState: log.hardState, applied: 0,
      log: log, at: time)
  }

  /// Processes an input and all its effects. Returns the messages to send.
  func handle(_ input: Input, at time: Time) throws -> [Message] {
    try machine.step(input, at: time)
    var outgoing: [Message] = []
    while machine.hasEffects {
      let effects = machine.takeEffects()
      if let reason = effects.halt { throw Halted(reason: reason) }
      outgoing += effects.messages
      if let job = effects.append {
        log.write(job)
        outgoing += job.released
        try machine.step(.appended(job.ack), at: time)
      }
      for entry in effects.committed {
        if let change = entry.change { _ = try machine.apply(change) }
        if entry.kind == .normal { words.append(String(decoding: entry.payload, as: UTF8.self)) }
        try machine.step(.applied(entry.index), at: time)
      }
    }
    return outgoing
  }
}
