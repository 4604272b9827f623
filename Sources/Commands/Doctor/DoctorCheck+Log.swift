// Checks of the log and its disk.

import Basics
import Membership
import NodeKit
import Platform
import Projections

extension DoctorCheck {
  static let log = [
    onFiles("LOG-01", "log") { facts in
      switch facts.log {
      case .value(let log): return .pass("\(log.last) events, complete and in order")
      case .absent where facts.isControlPlane:
        return .fail(
          "\(facts.directory)/log is missing: its disk is not mounted, or this node has lost its"
            + " history", next: facts.muster("recover"))
      case .absent: return .skip("a worker keeps no log")
      case .unusable where facts.foreignLogDescription != nil:
        return .fail("it belongs to another node, see LOG-02", next: facts.muster("recover"))
      case .unusable(let reason) where facts.isIndispensable:
        return .fail(
          "damaged: \(reason); the cluster would stop without this node: restore its fault"
            + " tolerance first, then stop the agent and run muster repair",
          next: facts.muster("status"))
      case .unusable(let reason):
        // Without other nodes to fetch events from, a repair may lose some: the operator decides.
        return facts.knowsOtherNodes
          ? .fail("damaged: \(reason)", fix: facts.afterStop(facts.muster("repair --yes")))
          : .fail("damaged: \(reason)", next: facts.afterStop(facts.muster("recover")))
      case .unreadable(let reason): return .skip(reason)
      }
    },
    onFiles("LOG-02", "owner of the log") { facts in
      if let owner = facts.foreignLogDescription {
        return .fail(
          "\(owner); put this node's own in its place, from the archive or from a backup",
          next: "ls -la \(facts.path()) \(facts.path("archive"))")
      }
      guard facts.log.value != nil, facts.node.value != nil else {
        return .skip("there is no log, or no node")
      }
      return .pass("it belongs to this node and its cluster")
    },
    onFiles("LOG-03", "missing events") { facts in
      guard let log = facts.log.value else { return .skip("there is no log") }
      if log.lost > log.last {
        return .warn(
          "the log ends at index \(log.last), but this node had acknowledged \(log.lost): probably"
            + " an old copy was restored. The node fetches the rest and does not vote until then",
          fix: facts.startCommand)
      }
      if let since = facts.member?.replicaLostSince {
        return .warn(
          "since \(since.rfc3339) the cluster knows that this node lost events it had acknowledged",
          fix: facts.muster("health --wait"))
      }
      let ahead = facts.peers.compactMap { peer in peer.applied.map { (peer.name, $0) } }
        .max { $0.1 < $1.1 }
      if let (name, applied) = ahead, applied > log.last + Health.lagLimit {
        return .warn(
          "\(name) has applied index \(applied), but this node's log ends at \(log.last)",
          fix: facts.agent == nil ? facts.startCommand : facts.muster("health --wait"))
      }
      return .pass(ahead == nil ? "none known" : "none, compared with the other nodes")
    },
    onFiles("LOG-04", "space for the log") { facts in
      guard let log = facts.log.value else { return .skip("there is no log") }
      let percent = Int(log.fill * 100)
      let finding =
        "\(percent) % used: \(log.used >> 20) MiB in a file of \(log.fileSize >> 20) MiB, in a map"
        + " of \(log.mapSize >> 30) GiB"
      return percent < 80 ? .pass(finding) : .warn(finding, next: "df -h \(facts.path())")
    },
    onEachDisk("LOG-05", "file system") { system, path in
      let next = "df -T \(path)"
      switch system.type {
      case "nfs", "nfs4", "cifs", "smb3", "9p", "ceph",
        _ where system.type.hasPrefix("fuse."):
        return .fail(
          "\(system.type): on a network or user-space file system the log can be lost or read"
            + " wrongly; use a local disk", next: next)
      case "tmpfs", "ramfs":
        return .warn("\(system.type): all data is lost when the machine restarts", next: next)
      default: return .pass(system.type)
      }
    },
  ]

  static let datastore = [
    onFiles("LOG-06", "Kubernetes datastore") { facts in
      if let damage = facts.datastoreDamage { return facts.verdict(onDamage: damage) }
      let next = facts.muster("status")
      guard let condition = facts.agentStatus?.datastore else {
        let alerts = facts.alerts.filter { $0.kind == Alert.datastore }.map(\.text)
        return alerts.isEmpty
          ? .skip("the agent does not describe it")
          : .warn(alerts.joined(separator: "; "), next: next)
      }
      let problems = condition.problems.filter { !$0.isOne(of: .slowDisk) }
      guard !problems.isEmpty else {
        return .pass(DatastoreCondition(leader: condition.leader).summary)
      }
      let finding = problems.map(\.text).joined(separator: "; ")
      let isBrokenHere = problems.contains {
        $0.node == facts.node.value?.name && $0.isOne(of: .diverged, .failed, .diskFull)
      }
      return .problem(finding, fails: isBrokenHere || !condition.available, next: next)
    }
  ]

  static let disk = [
    onEachDisk("DISK-01", "free space") { system, path in
      let finding = "\(system.free >> 20) MiB free of \(system.total >> 20) MiB"
      let next = "df -h \(path); du -xh \(path) | sort -h | tail"
      if system.free < 64 << 20 {
        return .fail("\(finding): when the disk is full, events are refused", next: next)
      }
      return system.free < 1 << 30 ? .warn(finding, next: next) : .pass(finding)
    },
    onEachDisk("DISK-02", "inodes") { system, path in
      guard system.totalInodes > 0 else { return .pass("\(system.type) has no limit") }
      let finding = "\(system.freeInodes) free of \(system.totalInodes)"
      let next = "df -i \(path)"
      if system.freeInodes < 100 { return .fail(finding, next: next) }
      return system.freeInodes < 10_000 ? .warn(finding, next: next) : .pass(finding)
    },
    onEachDisk("DISK-03", "writable file system") { system, path in
      system.isReadOnly
        ? .fail(
          "it is read-only; the kernel does this when a disk fails, see dmesg | tail",
          fix: "mount -o remount,rw \"$(df --output=target \(path) | tail -1)\"")
        : .pass("yes")
    },
    DoctorCheck("DISK-04", "speed of the disks") { facts in
      guard let condition = facts.agentStatus?.datastore else {
        return .skip("the agent does not tell")
      }
      let slow = condition.problems.filter { $0.isOne(of: .slowDisk) }.map(\.text)
      return slow.isEmpty
        ? .pass("no syncs that take seconds")
        : .warn(slow.joined(separator: "; "), next: facts.muster("status"))
    },
  ]

  /// Creates a check of every disk that the node writes to. The worst verdict counts.
  /// - Parameter judge: gets a file system, and its directory quoted for a shell.
  private static func onEachDisk(
    _ id: String, _ title: String,
    _ judge: @escaping @Sendable (DoctorFacts.Filesystem, String) -> Verdict
  ) -> DoctorCheck {
    DoctorCheck(id, title) { facts in
      guard let system = facts.filesystem else { return .skip("there is no data dir") }
      let verdicts =
        [judge(system, facts.path())]
        + facts.ownDisks.map { mountPath, system in
          var verdict = judge(system, shellQuoted(mountPath + "/"))
          verdict.finding = "the disk of \(mountPath): \(verdict.finding)"
          return verdict
        }
      return verdicts.first { $0.level == .fail } ?? verdicts.first { $0.level == .warn }
        ?? verdicts[0]
    }
  }
}

extension DoctorFacts {
  /// Judges damaged files of the datastore. Only the log tells whether there are other nodes.
  fileprivate func verdict(onDamage damage: String) -> DoctorCheck.Verdict {
    if case .absent = log { return .skip("the whole log is missing, see LOG-01") }
    let finding = "its files are damaged: \(damage)"
    guard let state, state.isFormed else {
      return .fail(
        "\(finding); if other servers have the objects, the agent fetches them",
        next: startCommand)
    }
    return state.controlPlane.count > 1
      ? .fail(
        "\(finding); the agent fetches the objects from the other servers",
        fix: startCommand)
      : .fail(
        "\(finding); no other node has the objects. Start the agent, and see: "
          + muster("recover"), next: startCommand)
  }
}
