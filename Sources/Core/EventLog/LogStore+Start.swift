import Platform
import Raft

extension LogStore {
  /// Compares the log with its vote file, takes the higher values, increments the boot number and
  /// writes the result to both.
  func start(
    voteFile: VoteFileHandle, shared: SharedTip
  ) throws(LogError) -> (boot: UInt64, findings: [StartupFinding]) {
    let tip = shared.tip
    let log = VoteFile(tip.hardState, boot: try bootNumber())
    var newest = try voteFile.newest()
    let reached = try Journal.lastDurableIndex(
      files.journal, since: journaled.update(\.transactionID))
    if let known = newest?.voteFile.commit { newest?.voteFile.commit = max(known, reached) }
    var findings = try compare(log, newest?.voteFile, lastIndex: tip.lastIndex)
    if let open = try unsettledFinding(), !findings.contains(where: \.isLogBehind) {
      findings.append(open)
    }
    var state = tip.hardState
    if let seen = newest?.voteFile, (seen.term, seen.vote) > (log.term, log.vote) {
      state.term = seen.term
      state.vote = seen.vote
    }
    if let seen = newest?.voteFile.commit {
      state.commit = min(max(state.commit, seen), tip.lastIndex)
    }
    let boot = max(log.boot, newest?.voteFile.boot ?? 0) + 1
    try raiseBoot(to: boot, state, findings.first(where: \.isLogBehind))
    try voteFile.write(VoteFile(state, boot: boot), sequence: (newest?.sequence ?? 0) + 1)
    var started = tip
    started.hardState = state
    shared.publish(started)
    return (boot, findings)
  }

  private func compare(
    _ log: VoteFile, _ voteFile: VoteFile?, lastIndex: Index
  ) throws(LogError) -> [StartupFinding] {
    guard let voteFile else { return [.voteFileMissing] }
    if log.term == voteFile.term, log.vote != 0, voteFile.vote != 0, log.vote != voteFile.vote {
      throw .damaged(
        "open", directory,
        "in term \(log.term) it voted for \(hex(log.vote)), but the votes file has a vote for "
          + hex(voteFile.vote))
    }
    let isLogBehind =
      (voteFile.term, voteFile.vote) > (log.term, log.vote) || voteFile.boot > log.boot
      || voteFile.commit > lastIndex
    if isLogBehind { return [.logBehind(log: log, voteFile: voteFile, lastIndex: lastIndex)] }
    let isVoteFileBehind =
      (log.term, log.vote) > (voteFile.term, voteFile.vote) || log.boot > voteFile.boot
    return isVoteFileBehind ? [.voteFileBehind(log: log, voteFile: voteFile)] : []
  }

  func unsettledFinding() throws(LogError) -> StartupFinding? {
    try read("read the findings of") { transaction in
      try transaction.withValue(MetaKey.behind, in: meta) { MetaCoding.finding($0) } ?? nil
    }
  }

  private func raiseBoot(
    to boot: UInt64, _ state: HardState, _ finding: StartupFinding?
  ) throws(LogError) {
    do throws(LogError) {
      try commitBoot(boot, state, finding, cost: 1 << 16)
    } catch {
      guard error.kind == .diskFull else { throw error }
      // The ballast's space or free pages within the file are enough.
      _ = files.dropBallast()
      try commitBoot(boot, state, finding, cost: 0)
    }
  }

  private func commitBoot(
    _ boot: UInt64, _ state: HardState, _ finding: StartupFinding?, cost: Int
  ) throws(LogError) {
    try commit(cost: cost) { transaction in
      try put(boot: boot, in: transaction)
      try transaction.put(MetaCoding.bytes(state), for: MetaKey.hard, in: meta)
      if let finding {
        try transaction.put(MetaCoding.bytes(finding), for: MetaKey.behind, in: meta)
      }
    }
  }
}

extension LogStore {
  /// The number of bytes by which the file grows at a time.
  static let growth = 1 << 20

  /// Runs one write transaction.
  /// - Parameter cost: an upper bound of the bytes that it adds.
  /// - Throws: `LogError`: `.diskFull` (nothing was written), `.syncFailed` (it is unknown whether
  ///   anything was), or what `body` throws (nothing was written).
  func commit<R>(
    cost: Int, _ body: (borrowing WriteTransaction) throws -> R
  ) throws(LogError) -> R {
    guard environment.isInPlace() else { throw filesReplaced() }
    do {
      // The journaled entries need space too. With a cost of 0, the space that is there must do.
      try makeRoom(cost == 0 ? 0 : cost + journaled.update(\.cost))
      return try write(body)
    } catch {
      throw classify(error)
    }
  }

  func filesReplaced() -> LogError {
    .damaged("write to", directory, "its files were replaced or deleted while it was open")
  }

  private func makeRoom(_ cost: Int) throws(LMDBError) {
    do throws(LMDBError) {
      try environment.extend(by: cost, step: Self.growth)
    } catch {
      try environment.extend(by: cost, step: 1 << 16)
    }
  }

  /// Converts an error of a commit. LMDB reports EIO if a full disk cuts a write short.
  private func classify(_ error: any Error) -> LogError {
    let fault = LogError("write to", directory, error)
    guard error is LMDBError else { return fault }
    if fault.code == 5, LogFiles.freeBytes(at: directory) < 1 << 20 {
      return withKind(.diskFull, fault)
    }
    if fault.kind == .diskFull { return fault }
    return withKind(.syncFailed, fault)
  }

  private func withKind(_ kind: LogError.Kind, _ fault: LogError) -> LogError {
    // If writing a meta page failed, only the next transaction reports it.
    if kind == .diskFull, isPanicking { return withKind(.syncFailed, fault) }
    return LogError(
      kind, operation: fault.operation, subject: fault.subject, code: fault.code,
      text: fault.text)
  }

  private var isPanicking: Bool {
    struct Abort: Error {}
    do {
      try environment.write { _ in throw Abort() }
      return false
    } catch {
      return !(error is Abort)
    }
  }
}
