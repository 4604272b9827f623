import Glibc
import Platform
package import Raft
import Synchronization

/// A damaged log is never repaired in place. The entries that can be verified are copied into a new
/// log, which keeps the old one's term, vote, boot number and commit index.
extension EventLog {
  /// Returns the vote file of a log, even if the log is damaged; nil if the file is missing or
  /// unreadable. It covers every vote that was ever sent.
  package static func voteFile(of directory: String) throws(LogError) -> VoteFile? {
    try VoteFileHandle.read(LogFiles(directory: directory).voteFile)?.voteFile
  }

  /// Returns the identity in a log's identity file.
  package static func identity(of directory: String) throws(LogError) -> LogIdentity {
    try LogFiles(directory: directory).readIdentity()
  }

  /// Returns the size of `data.mdb` in bytes; 0 if it is missing.
  package static func dataSize(of directory: String) throws(LogError) -> Int {
    try LogFiles.size(of: LogFiles(directory: directory).data) ?? 0
  }

  /// The state of a log, as read before its entries are verified.
  package struct Summary: Sendable {
    package let tip: LogTip
    package let bootNumber: UInt64
    /// An unsettled finding of an earlier opening.
    package let finding: StartupFinding?
  }

  /// Verifies a log before a node starts from it. Damage can end the process, so call this in a
  /// child process.
  /// - Parameters:
  ///   - began: called once the log is open.
  ///   - progress: called with the last verified index.
  /// - Throws: `LogError` if the log cannot be read at all.
  package static func examine(
    directory: String, _ scope: Scope, began: (Summary) -> Void, progress: (Index) -> Void
  ) throws(LogError) -> Verification {
    let files = LogFiles(directory: directory)
    do throws(LogError) {
      _ = try files.readIdentity()
      try files.checkData()
    } catch  where error.kind == .permission {
      // This user may still be able to read the log: opening it shows.
    }
    let log = try EventLog.open(directory: directory, mode: .readOnly)
    defer { log.close() }
    began(
      Summary(
        tip: try log.store.tip(), bootNumber: log.bootNumber,
        finding: try log.store.unsettledFinding()))
    let found = try log.verify(scope, progress: progress)
    try log.store.readStartupPages()
    return found
  }

  /// Creates a new log with the entries of a damaged one through `last`, each verified as it is
  /// read. The new log is complete when this returns.
  /// - Parameters:
  ///   - identity: the identity of both logs.
  ///   - last: the last index to copy; 0 for none, and then the old log is not opened.
  ///   - committed: the last index that is known to be committed.
  ///   - voteFile: what the old log's vote file and entries say.
  ///   - canVote: whether the node may vote at once, since nothing is missing or nobody has it.
  package static func rebuild(
    _ old: String, as new: String, of identity: LogIdentity, through last: Index,
    committed: Index, voteFile: VoteFile, canVote: Bool
  ) throws {
    let base = LogBase.genesis
    guard base.index + 1 == identity.firstIndex else {
      throw LogError.damaged(
        "rebuild", old, "it began from a state at index \(identity.firstIndex - 1), now lost")
    }
    try EventLog.create(directory: new, identity: identity, base: base, voteFile: voteFile)
    let target = try EventLog.open(directory: new, mode: .readWrite, expecting: identity)
    defer { target.close() }
    if last > 0 {
      try DamagedLog(directory: old).forEach(from: identity.firstIndex, through: last) { entry, _ in
        target.submit(LogWrite(entries: [entry]))
        return target.failure == nil
      }
    }
    var state = target.hardState
    state.commit = min(last, committed)
    try target.writeAndWait(LogWrite(hardState: state, settlesFindings: canVote))
    guard target.lastIndex == max(last, base.index) else {
      throw LogError.damaged("rebuild", old, "it ends at \(target.lastIndex), not at \(last)")
    }
  }

  private func writeAndWait(_ write: LogWrite) throws(LogError) {
    let outcome = Mutex<Result<Void, LogError>?>(nil)
    var write = write
    write.completion = { result in outcome.withLock { $0 = result } }
    submit(write)
    // Closing finishes the queued writes.
    close()
    try outcome.withLock { $0 }?.get()
  }
}

extension LogStore {
  /// Reads the newest checkpoint and all of `meta`, as a start does. A damaged page may hold a
  /// wrong size, which then ends this process and not the node.
  fileprivate func readStartupPages() throws(LogError) {
    _ = try withCheckpoint(atOrBefore: .max) { _, bytes in bytes.bytes() }
    try read("read the facts of") { transaction in
      try transaction.withCursor(on: meta) { cursor in
        var isThere = try cursor.move(to: .first)
        while isThere {
          _ = cursor.value
          isThere = try cursor.move(to: .next)
        }
      }
    }
  }
}
