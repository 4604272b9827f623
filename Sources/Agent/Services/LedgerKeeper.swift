import FeatureKit
import NodeKit
import Platform
import Projections

/// Reports a `hooks.json` or `backups.json` that cannot be read. The agent runs without them, and
/// does not replace them. It also repeats and reports a write of `backups.json` that has failed.
struct LedgerKeeper: Keeper {
  let condition: ConditionID = "ledgers"
  let duty = "use its records"
  let directory: DataDirectory
  let backups: BackupRecords

  func pass(_ pass: inout KeeperPass) async throws {
    pass.again(after: .seconds(60))
    try await backups.requireReadable()
    try await backups.requireSaved()
    try await LocalMachine.read(directory.hookLedger) { [directory] _ in
      try HookLedger.requireReadable(in: directory)
    }
  }
}
