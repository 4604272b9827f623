// Invariants for bare cores, checked in every scenario.

import Raft

/// Checks figure 3 of the Raft paper, and durability. It relies on the disks, not on what the cores
/// claim.
struct CoreInvariants {
  private struct VoteKey: Hashable {
    var voter: PeerID
    var term: Term
  }
  private struct EntryKey: Hashable {
    var index: Index
    var term: Term
  }
  private struct WrittenEntry: Equatable {
    var previous: Term
    var entry: Entry
  }

  /// All entries committed so far, by index - 1.
  private(set) var history: [Entry] = []
  /// The term of the first core that knew of the commit. The entry was committed in that term or
  /// before.
  private var commitTerms: [Term] = []
  private var leaders: [Term: PeerID] = [:]
  private var votes: [VoteKey: PeerID] = [:]
  private var written: [EntryKey: WrittenEntry] = [:]

  /// Checks entries that reached a disk.
  mutating func wrote(_ entries: [Entry], _ id: PeerID, _ image: CoreDisk.Image) throws(Violation) {
    for entry in entries {
      let key = EntryKey(index: entry.index, term: entry.term)
      let new = WrittenEntry(previous: image.term(at: entry.index - 1) ?? 0, entry: entry)
      if let old = written.updateValue(new, forKey: key), old != new {
        throw Violation(
          .logMatching,
          "\(id) wrote \(entry.text) after term \(new.previous), and another wrote "
            + "\(old.entry.text) after term \(old.previous)")
      }
    }
  }

  /// Checks that what a message promises is on the sender's disk.
  mutating func sent(_ message: Message, _ image: CoreDisk.Image) throws(Violation) {
    switch message.body {
    case .voteResponse(let response) where !response.isPreVote && !response.rejected:
      let vote = VoteKey(voter: message.from, term: message.term)
      if let before = votes.updateValue(message.to, forKey: vote), before != message.to {
        throw Violation(
          .oneVote, "\(message.from) votes for \(before) and \(message.to) in \(message.term)")
      }
      guard
        image.hardState.term > message.term
          || (image.hardState.term == message.term && image.hardState.vote == message.to)
      else {
        throw Violation(
          .durablePromise, "\(message.text), but the sender's disk has \(image.hardState)")
      }
    case .appendResponse(let response) where !response.rejected:
      guard image.lastIndex >= response.index else {
        throw Violation(
          .durablePromise, "\(message.text), but the sender's disk ends at \(image.lastIndex)")
      }
    default: break
    }
  }

  /// Checks a core after each of its steps.
  mutating func check(at id: PeerID, _ machine: Machine, before commit: Index) throws(Violation) {
    if machine.role == .leader, leaders[machine.term] != id {
      if let other = leaders[machine.term] {
        throw Violation(.electionSafety, "\(other) and \(id) both lead term \(machine.term)")
      }
      leaders[machine.term] = id
      for (entry, term) in zip(history, commitTerms) where term < machine.term {
        guard machine.firstIndex > entry.index || machine.term(at: entry.index) == entry.term else {
          throw Violation(
            .leaderCompleteness, "\(id) leads term \(machine.term) and lacks \(entry.text)")
        }
      }
    }
    guard machine.commitIndex >= commit else {
      throw Violation(
        .monotonicIndexes, "\(id) had committed \(commit), now \(machine.commitIndex)")
    }
    guard machine.appliedIndex <= machine.commitIndex, machine.commitIndex <= machine.lastIndex
    else {
      throw Violation(
        .monotonicIndexes,
        "\(id): applied \(machine.appliedIndex), committed \(machine.commitIndex), "
          + "last \(machine.lastIndex)")
    }
    try compare(id, machine, from: commit)
  }

  /// Checks that a core's committed entries equal those of all others.
  private mutating func compare(
    _ id: PeerID, _ machine: Machine, from commit: Index
  ) throws(Violation) {
    let first = max(commit + 1, machine.firstIndex)
    for index in stride(from: first, through: machine.commitIndex, by: 1) {
      // With an unreadable disk there is nothing to compare.
      guard let entry = machine.entries(from: index, to: index + 1)?.first else { return }
      let position = Int(index) - 1
      if position < history.count {
        guard history[position] == entry else {
          throw Violation(
            .oneHistory, "\(id) committed \(entry.text), others \(history[position].text)")
        }
      } else if position == history.count {
        history.append(entry)
        commitTerms.append(machine.term)
      }
    }
  }
}
