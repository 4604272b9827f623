// Gathers the facts for `muster recover`. It changes nothing and takes no lock, so an agent can
// start meanwhile.

import AgentAPI
import Certificates
import Membership
package import NodeFiles
import NodeOptions
package import Platform
package import Projections
import Synchronization

extension RecoveryFacts {
  /// Describes a node without looking at it.
  init(named name: String, in directory: DataDirectory) {
    self.init(name: name, path: shellQuoted(directory.path))
    option = directory.option
    (moveNode, movedPath) = directory.commandToMoveAside(directory.path)
    moveObjects = directory.commandToMoveAside(directory.datastore).command
    let isService =
      option.isEmpty && directory.exists("/run/systemd/system")
      && ["/etc", "/usr/local/lib", "/usr/lib", "/lib"].contains {
        directory.exists("\($0)/systemd/system/muster.service")
      }
    if !isService { startCommand = "muster agent\(option)" }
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
    if facts.agent == .running, facts.standing == .worker {
      facts.reachesLeader = await LocalClient(directory).hasLeader() == true
    }
    return facts
  }

  private mutating func readFiles(in directory: DataDirectory) {
    if agent == .stopped, Self.isChanging(directory) { return log = .changing }
    if !directory.hasContent(directory.log) { log = .unusable("\(directory.log) has no log") }
    guard let file = try? NodeFile.load(directory) else {
      let isDamaged = directory.exists(directory.nodeFile)
      let reason = "\(directory.nodeFile) is \(isDamaged ? "damaged" : "missing")"
      return standing = isDamaged || log == .intact ? .unreadable(reason) : .none
    }
    name = file.name
    if agent == .stopped, (try? NodeIdentity.load(from: directory.identity)) == nil {
      standing = .unreadable("its key or certificate in \(directory.identity) cannot be read")
    } else if file.role == .worker {
      standing = file.departed.map { .departed($0.summary) } ?? .worker
    } else if let departure = file.departed {
      standing =
        departure.isByRecovery
        ? .turnedAway(keptRevision: departure.keptRevision) : .departed(departure.summary)
      revision = StoredObjects.examinedRevision(in: directory)
    } else if agent == .stopped {
      examineLog(of: file, in: directory)
    }
  }

  /// Returns whether the next start replaces the log, whatever state it is in.
  static func isChanging(_ directory: DataDirectory) -> Bool {
    directory.hasUnfinishedMove || (try? LeaveIntent.load(directory))?.departed == true
      || (try? JoinIntent.load(directory))?.answer != nil
      || directory.exists(directory.newIdentity + "/node.json")
      || directory.exists(directory.nodeFile) && directory.exists(directory.newLog)
        && !directory.hasContent(directory.log)
  }

  /// Examines the log and the datastore of a stopped control-plane node.
  mutating func examineLog(of file: NodeFile, in directory: DataDirectory) {
    let introduced = (try? IntroductionLetter.load(directory).members) ?? []
    peers = introduced.map(\.name).filter { $0 != file.name }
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

extension LocalClient {
  /// Returns whether the agent's status names a leader; nil if it gives no status.
  package func hasLeader() async -> Bool? {
    struct Answer: Decodable { var leader: String? }
    let status: Answer? = try? await call("GET", "/v1/status?format=json", timeout: .seconds(10))
    return status.map { $0.leader != nil }
  }
}

extension StoredObjects {
  /// Returns the last revision in a node's files, once another process has found them readable.
  static func examinedRevision(in directory: DataDirectory) -> UInt64? {
    guard directory.exists(directory.datastoreMark),
      case .success(nil) = Result(catching: {
        try LogExamination.datastoreDamage(of: directory, isWhole: false)
      })
    else { return nil }
    return revision(in: directory)
  }
}

extension Daemon {
  /// Asks the members, and returns what a recovery here would do and what the operator should do.
  func recoveryAnswer() async throws -> RecoveryAnswer {
    let plan = try await planRecovery().plan
    var facts = RecoveryFacts(named: settings.name, in: directory)
    (facts.agent, facts.survey) = (.running, plan.survey)
    facts.rival = rivals.withLock { $0.first?.text }
    if plan.finding == .works {
      let node = try controlPlane("recover the cluster")
      facts.problem = await settledDatastoreCondition(node).problems.first {
        $0.level == .outage || $0.level == .fault || $0.isOne(of: .outvoted)
      }
      let own = try await datastoreAnswer(node, asksLeader: false)
      facts.objects = own.objectState(hasFiles: directory.hasContent(directory.datastore))
      facts.outvotedObjects = own.outvotedObjects.map { shellQuoted($0) }
    }
    var answer = RecoveryAnswer(plan)
    if facts.objects != .intact || facts.problem != nil {
      answer.obstacle = "the members have a quorum, and a recovery does not repair the datastore"
    }
    answer.guide = RecoveryGuide(facts)
    if let lack = lackOfRoom(for: directory.size(of: directory.log)) {
      answer.text += "Warning: \(lack).\n"
    }
    return answer
  }

  /// Returns a sentence if the data directory's disk has less room than a copy of the log needs.
  func lackOfRoom(for bytes: Int) -> String? {
    guard let free = DiskSpace(at: directory.path)?.free, free < bytes else { return nil }
    return "a recovery needs up to \(bytes >> 20 + 1) MiB in \(directory.path), and only "
      + "\(free >> 20) MiB are free"
  }
}

extension DatastoreAnswer {
  fileprivate func objectState(hasFiles: Bool) -> RecoveryFacts.ObjectState {
    if let misplacedFile { return .misplaced(misplacedFile) }
    if let differsFrom { return .diverged(from: differsFrom) }
    if disk == .damaged { return hasFiles ? .damaged : .missing }
    if disk == .full { return .diskFull }
    if disk == .lostObjects { return leader == nil ? .lostWithoutLeader : .fetching }
    if state == .empty || state == .loading { return .awaited }
    if state == .failed { return .failed(failure ?? "see the agent's log") }
    return state == .absent || leader != nil ? .intact : .failed("it has no leader")
  }
}
