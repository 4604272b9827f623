import Platform
import Raft

extension EventLog {
  /// The names of all files in a log's directory.
  package static let fileNames = [
    "identity", "votes", "journal", "data.mdb", "lock.mdb", "ballast",
  ]

  /// Creates a log in a directory that is missing or empty; its parent must exist. The log is
  /// complete and durable when this returns; otherwise there is none. (Mode 0700, files 0600.)
  /// - Parameters:
  ///   - base: the committed position before `identity.firstIndex`.
  ///   - checkpoint: the state at `base.index`, if the log starts from one.
  ///   - voteFile: the votes of the log that this one replaces. Opening then finds `logBehind`
  ///     until a write `settlesFindings`.
  /// - Throws: `LogError`: `.inUse` if the directory is not empty, `.diskFull`, `.permission`.
  package static func create(
    directory: String, identity: LogIdentity, base: LogBase = .genesis,
    checkpoint: Checkpoint? = nil, voteFile: VoteFile? = nil
  ) throws(LogError) {
    precondition(
      identity.firstIndex == base.index + 1,
      "a log from index \(identity.firstIndex) does not follow index \(base.index)")
    precondition(
      checkpoint == nil || checkpoint?.index == base.index,
      "the first checkpoint is the state at index \(base.index)")
    let state = HardState(term: base.term, vote: 0, commit: base.index)
    let staging = directory + ".new"
    LogFiles.removeIncompleteLog(staging)
    do throws(LogError) {
      try LogFiles.makeDirectory(staging)
      let files = LogFiles(directory: staging)
      try fill(files, identity, base, state, checkpoint)
      try LogFiles.create(
        files.voteFile, VoteFileHandle.initial(voteFile ?? VoteFile(state, boot: 0)))
      try LogFiles.create(files.identity, Array(identity.description.utf8))
      files.restoreBallast()
      try LogFiles.publish(staging, as: directory)
    } catch {
      LogFiles.removeIncompleteLog(staging)
      throw error
    }
  }

  private static func fill(
    _ files: LogFiles, _ identity: LogIdentity, _ base: LogBase, _ state: HardState,
    _ checkpoint: Checkpoint?
  ) throws(LogError) {
    do {
      let environment = try Environment(directory: files.directory)
      defer { environment.close() }
      try environment.extend(by: 1 << 16, step: 1 << 20)
      _ = try environment.table("0/entries", create: true)
      let checkpoints = try environment.table("0/checkpoints", create: true)
      let meta = try environment.table("0/meta", create: true)
      try environment.write { transaction in
        try transaction.put(Array(identity.description.utf8), for: MetaKey.identity, in: meta)
        try transaction.put(MetaCoding.bytes(base), for: MetaKey.base, in: meta)
        try transaction.put(MetaCoding.bytes(state), for: MetaKey.hard, in: meta)
        try transaction.put([UInt8](bigEndian: 0), for: MetaKey.boot, in: meta)
        if let checkpoint {
          try transaction.put(
            checkpoint.bytes, for: [UInt8](bigEndian: checkpoint.index), in: checkpoints)
        }
      }
    } catch {
      throw LogError("create", files.directory, error)
    }
  }
}
