// Gathers the facts for `muster recover`. It changes nothing and takes no lock, so an agent can
// start meanwhile.

import Basics
import Membership
package import NodeKit
package import Platform
package import Projections
import Transport

extension RecoveryFacts {
  /// Describes a node without looking at it.
  package init(named name: String, in directory: DataDirectory) {
    self.init(name: name, path: shellQuoted(directory.path))
    option = directory.option
    (moveNode, movedPath) = directory.commandToMoveAside(directory.path)
    moveObjects = directory.commandToMoveAside(directory.datastore).command
    if !directory.hasService { startCommand = "muster agent\(option)" }
  }

  /// Examines a node whose agent has no plan for a recovery.
  /// - Parameter error: why it has none.
  /// - Throws: `Failure` if this user may not read the data directory.
  package static func gather(
    _ directory: DataDirectory, after error: any Error
  ) async throws(Failure) -> RecoveryFacts {
    try directory.requireReadable()
    var facts = RecoveryFacts(named: "NAME", in: directory)
    if error is NotRunning {
      facts.agent = ProcFiles.process(holding: directory.lock) == nil ? .stopped : .silent
    } else {
      facts.agent =
        (error as? APIError).map { $0.exitCode != .timedOut } == true ? .running : .silent
    }
    guard facts.agent != .silent else { return facts }
    facts.readFiles(in: directory)
    if facts.agent == .running, facts.nodeState == .worker {
      facts.reachesLeader = await LocalClient(directory).hasLeader() == true
    }
    return facts
  }

  private mutating func readFiles(in directory: DataDirectory) {
    if agent == .stopped, Self.isChanging(directory) { return log = .changing }
    if !directory.hasContent(directory.log) { log = .unusable("\(directory.log) has no log") }
    // A file that cannot be loaded is a finding, which `nodeState` reports.
    guard let file = try? NodeFile.load(directory) else {
      let isDamaged = directory.exists(directory.nodeFile)
      let reason = "\(directory.nodeFile) is \(isDamaged ? "damaged" : "missing")"
      return nodeState = isDamaged || log == .intact ? .unreadable(reason) : .none
    }
    name = file.name
    if agent == .stopped, (try? NodeIdentity.load(from: directory.identity)) == nil {
      nodeState = .unreadable("its key or certificate in \(directory.identity) cannot be read")
    } else if file.role == .worker {
      nodeState = file.departed.map { .departed($0.summary) } ?? .worker
    } else if let departure = file.departed {
      nodeState =
        departure.isByRecovery
        ? .turnedAway(keptRevision: departure.keptRevision) : .departed(departure.summary)
      revision = StoredObjects.examinedRevision(in: directory)
    } else if agent == .stopped {
      examineLog(of: file, in: directory)
    }
  }

  /// Returns whether the next start replaces the log, whatever state it is in.
  static func isChanging(_ directory: DataDirectory) -> Bool {
    // The next start sets an unreadable intent aside, so that intent replaces nothing.
    directory.hasUnfinishedMove || (try? LeaveIntent.load(directory))?.departed == true
      || (try? JoinIntent.load(directory))?.answer != nil
      || directory.exists(directory.newIdentity + "/node.json")
      || directory.exists(directory.nodeFile) && directory.exists(directory.newLog)
        && !directory.hasContent(directory.log)
  }

  /// Examines the log and the datastore of a stopped control-plane node.
  mutating func examineLog(of file: NodeFile, in directory: DataDirectory) {
    // An unreadable letter names no peers, and the examination goes on.
    let introduced = (try? StoredIntroductions.load(directory).members) ?? []
    peers = introduced.map(\.name).filter { $0 != file.name }
    // An examination that cannot run proves no damage.
    if (try? LogExamination.datastoreDamage(of: directory, isWhole: true)) != nil {
      objects = directory.hasContent(directory.datastore) ? .damaged : .missing
    }
    revision = StoredObjects.examinedRevision(in: directory)
    guard directory.hasContent(directory.log) else {
      return log = .unusable("\(directory.log) is missing or empty")
    }
    if let owner = directory.foreignLogDescription(for: file) {
      return (log, revision) = (.unusable(owner), nil)
    }
    do {
      let repair = try Repair(of: directory, locks: false)
      peers = repair.peerNames
      if repair.exitCode != .success {
        log = .damaged(
          repair.examination.damage ?? "it lacks events that it had",
          intactThrough: repair.examination.intactThrough)
      }
    } catch let failure as Failure where failure.exitCode == .damaged {
      log = .unusable("the log is damaged beyond repair")
    } catch {
      log = .unknown("\(error)")
    }
  }
}
