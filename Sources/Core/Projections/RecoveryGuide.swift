// What `muster recover` says in any state of a node: a function of the facts. Each answer has its
// section in the manual's page Recovery.

import Basics
import Membership

/// What was found, what would be lost, and the one command to type.
package struct RecoveryGuide: Codable, Equatable, Sendable {
  package var found: String
  /// What is gone once the operator has followed the advice; empty if nothing is.
  package var lost: [String]
  /// Nil if there is nothing to do.
  package var command: String?
  /// Where to type the command; nil for this machine.
  package var place: String?
  /// What comes after the command, or instead of it.
  package var note: String?

  fileprivate init(
    _ found: String, lost: [String] = [], type command: String?, on place: String? = nil,
    _ note: String? = nil
  ) {
    self.found = found
    self.lost = lost
    self.command = command
    self.place = place
    self.note = note
  }

  /// Decides what to do.
  package init(_ facts: RecoveryFacts) { self = facts.guide }

  /// The line with what was found.
  package var foundText: String { "Found: \(found).\n" }

  /// The lines with what would be lost.
  package var lostText: String {
    lost.isEmpty ? "Lost: nothing.\n" : "Lost:\n" + lost.map { "  - \($0)\n" }.joined()
  }

  /// The command on a line of its own, and the note.
  package var nextText: String {
    let next = command.map { "Next\(place.map { ", on \($0)" } ?? ""):\n  \($0)\n" }
    return (next ?? "Next: nothing to recover.\n") + (note.map { $0 + "\n" } ?? "")
  }

  /// Returns what a node that rejoins has and the recovered cluster lacks.
  /// - Parameters:
  ///   - revision: the last revision of the node's objects; nil if it has none.
  ///   - kept: the last revision that the recovery kept; nil if that is unknown.
  package static func rejoinLoss(revision: UInt64?, kept: UInt64?) -> String {
    guard let revision else { return "any changes that only this node has" }
    guard let kept, kept < revision else {
      return "any changes that only this node has (its objects reach revision \(revision))"
    }
    return
      "\(counted(Int(clamping: revision - kept), "change")) to objects that this node has: the "
      + "recovery kept revision \(kept), and this node reached \(revision)"
  }
}

extension RecoveryFacts {
  private func muster(_ words: String) -> String { "muster \(words)\(option)" }

  private var again: String { "If the cluster does not work then, run muster recover again." }
  private var afterStart: String { "If it does not start, muster doctor says why. " + again }
  private var thenRestore: String { "Then: \(muster("restore FILE"))" }
  private var sinceBackup: [String] { ["what changed after the backup"] }

  fileprivate var guide: RecoveryGuide {
    if agent == .silent {
      return RecoveryGuide(
        "the agent starts, stops or hangs, and does not answer", type: muster("doctor"), again)
    }
    if log == .changing {
      return RecoveryGuide(
        "a change was interrupted, and the agent ends it at its start", type: startCommand,
        afterStart)
    }
    switch nodeState {
    case .none:
      return RecoveryGuide(
        "there is no node in \(path)", lost: sinceBackup, type: muster("restore FILE"),
        "That is for a cluster whose servers are all gone. If one is left, run muster "
          + "recover there. If the cluster had the setting backup.to, give its value in place of "
          + "FILE: that brings the volumes back, too.")
    case .unreadable(let reason): return withoutIdentity(reason)
    case .turnedAway(let kept) where agent == .running:
      return RecoveryGuide(
        "the cluster was recovered without \(name)",
        lost: [RecoveryGuide.rejoinLoss(revision: revision, kept: kept)], type: muster("rejoin"),
        "The old log and objects stay in archive/.")
    case .departed(let how) where agent == .running:
      return RecoveryGuide(
        "\(name) is no member of its cluster: \(how)", type: muster("leave"),
        "It is then a cluster of its own, and can join again.")
    case .worker where agent == .running: return onWorker
    case .controlPlane where agent == .running: return onControlPlane
    case .controlPlane: return onStoppedControlPlane
    case .worker, .turnedAway, .departed:
      return RecoveryGuide("the agent of \(name) does not run", type: startCommand, afterStart)
    }
  }

  // MARK: Without an agent

  private func withoutIdentity(_ reason: String) -> RecoveryGuide {
    let seed =
      log == .intact ? "muster import \(movedPath) --seed\(option)" : muster("restore FILE")
    return RecoveryGuide(
      "this node has lost its identity: \(reason)", lost: ["what only this node has"],
      type: moveNode,
      "Then start the agent, and run muster join with --replace \(name). If no other server "
        + "is left, run this before the start instead: \(seed)")
  }

  private var onStoppedControlPlane: RecoveryGuide {
    let others = joinedList(peers, "and")
    switch log {
    case .unknown(let reason):
      return RecoveryGuide("the log cannot be examined: \(reason)", type: muster("doctor"), again)
    case .damaged(let damage, _) where !peers.isEmpty:
      return RecoveryGuide(
        "the log is damaged: \(damage)", type: muster("repair --yes"),
        "Then start the agent. It fetches the rest from \(others).")
    case .damaged(let damage, let last) where last > 0:
      return RecoveryGuide(
        "the log is damaged, and no other node has it: \(damage)",
        lost: ["any events after \(last)"], type: muster("repair --yes --keep-prefix"),
        "Then start the agent. The objects of Kubernetes stay.")
    case .damaged(let damage, _): return withoutLog("the whole log is damaged: \(damage)")
    case .unusable(let reason): return withoutLog(reason)
    case .intact, .changing:
      if peers.isEmpty, objects == .missing { return withoutObjects }
      let found = objects == .intact ? "its log is intact" : "its datastore is damaged"
      let isLastCopy = peers.isEmpty && objects == .damaged
      return RecoveryGuide(
        "the agent of \(name) does not run, and \(found)",
        lost: isLastCopy ? ["the damaged objects, since no other node has them"] : [],
        type: startCommand, isLastCopy ? "Then run muster recover again." : afterStart)
    }
  }

  private var withoutObjects: RecoveryGuide {
    RecoveryGuide(
      "the datastore's directory is missing or empty, and no other node has the objects",
      lost: sinceBackup, type: moveNode, on: agent == .running ? afterStop : nil,
      "If the datastore has a disk of its own, mount that and restart the agent instead. With an "
        + "export, run muster datastore import --force FILE on the running node instead. "
        + thenRestore)
  }

  private var afterStop: String { "\(name), once its agent is stopped" }

  private func withoutLog(_ reason: String) -> RecoveryGuide {
    let found = "\(name) cannot start as the same node: \(reason)"
    let mount = "If the log has a disk of its own, first check that it is mounted. "
    let join = "start the agent, and run muster join with --replace \(name)."
    if peers.isEmpty, let revision {
      return RecoveryGuide(
        "\(found); its objects are intact up to revision \(revision)",
        lost: ["the events after the last backup"], type: muster("datastore export saved-objects"),
        "Then restore a backup, or begin a new cluster, and load that file there. If another "
          + "server is left, run muster leave --local instead, " + join)
    }
    guard !peers.isEmpty else {
      return RecoveryGuide(
        found, lost: sinceBackup, type: moveNode,
        mount + "If another server is left, run muster leave --local instead, "
          + "\(join) \(thenRestore)")
    }
    return RecoveryGuide(
      found, lost: ["what only this node had, and \(joinedList(peers, "and")) did not get"],
      type: muster("leave --local"),
      mount + "After the command, \(join) If no other server is left, restore a backup "
        + "instead.")
  }

  // MARK: With an agent

  private var onWorker: RecoveryGuide {
    guard !reachesLeader else {
      return RecoveryGuide("\(name) is a worker, and its cluster has a leader", type: nil)
    }
    return RecoveryGuide(
      "\(name) is a worker, and reaches no leader", type: "muster recover",
      on: "a server, or on a new machine if none is left",
      "Leave this worker as it is: it follows by itself.")
  }

  private var onControlPlane: RecoveryGuide {
    guard let survey else {
      return RecoveryGuide(
        "the log of \(name) does not have it as a server", type: "muster recover",
        on: "another server", "If there is none, restore a backup.")
    }
    if let guide = aboutBrokenDatastores(survey) { return guide }
    let lostToDatastore = survey.hasLeader ? survey.datastore.lostNodes : nil
    let silent = joinedList(lostToDatastore ?? survey.silent, "and")
    let found =
      lostToDatastore != nil
      ? "the datastore has no leader, and cannot elect one without \(silent)"
      : "the cluster has no leader"
        + (survey.silent.isEmpty ? "" : ", and there is no answer from \(silent)")
    let start =
      survey.silent.isEmpty
      ? lostToDatastore.map { _ in
        "If the disk of \(silent) is left, muster import --seed saves its objects instead."
      } : "If you can start \(joinedList(survey.silent, "and")), do that instead."
    switch survey.finding {
    case .works: return withLeader(survey)
    case .cutOff(let other):
      return RecoveryGuide(
        "\(other) is in contact with a leader, and \(name) is cut off", type: muster("doctor"))
    case .refused(let reason):
      return RecoveryGuide(
        "\(name) has no leader, and \(reason)", type: muster("recover"),
        "Type it once that has changed.")
    case .canElect:
      return RecoveryGuide(
        "a majority of the voters answers, but has no leader yet", type: muster("doctor"),
        "Wait half a minute first.")
    case .newerElsewhere(let other, let what):
      return RecoveryGuide(
        "\(found); \(other) has newer \(what)",
        lost: survey.silent.isEmpty ? [] : ["what only \(silent) had"], type: "muster recover",
        on: other, start)
    case .newerEventsElsewhere(let other):
      return RecoveryGuide(
        "\(found); \(name) has the newest objects, and \(other) the newest events",
        lost: survey.losses, type: muster("recover --accept-loss"), start)
    case .noObjects:
      return RecoveryGuide(
        "\(found); no node that answers has the objects of Kubernetes", lost: sinceBackup,
        type: moveNode, on: "\(name), once all agents are stopped",
        "With only an export, run muster recover --accept-loss and muster datastore import FILE "
          + "instead. \(thenRestore)")
    case .quorumLost:
      let command = lostToDatastore == nil ? "recover" : "recover --accept-loss"
      return RecoveryGuide(found, lost: survey.losses, type: muster(command), start)
    }
  }

  /// Returns the advice if the datastore needs a node on which it is broken. Such a node may have
  /// the only copy of some writes, and may be unable to agree to a recovery.
  private func aboutBrokenDatastores(_ survey: Survey) -> RecoveryGuide? {
    guard case .needs(let broken, let survivor) = survey.datastore, rival == nil,
      let node = broken.contains(name) ? name : broken.first
    else { return nil }
    switch (survey.finding, objects) {
    case (.cutOff, _), (.refused, _): return nil
    case (_, .intact), (_, .ended), (_, .failed), (_, .fetching), (_, .lostWithoutLeader): break
    // These states have advice of their own.
    default: return nil
    }
    let loss = survivor == nil ? sinceBackup[0] : "the writes that only \(node) has"
    let last = survivor.map { "run muster recover on \($0)" } ?? "restore a backup on another disk"
    return RecoveryGuide(
      "the datastore takes no writes, because it has ended or its disk fails on "
        + joinedList(broken, "and"),
      lost: ["nothing if \(node) works again; otherwise \(loss)"], type: "systemctl restart muster",
      on: node == name ? nil : node,
      "If this advice comes again, give up the disk of \(node): stop its agent, and \(last).")
  }

  private func withLeader(_ survey: Survey) -> RecoveryGuide {
    if let rival {
      return RecoveryGuide(
        rival, lost: ["what changed only on the side that you give up"],
        type: "muster rejoin --force", on: "each server of that side",
        "Keep the side that the workers follow (muster nodes).")
    }
    if let guide = aboutObjects(silent: survey.silent) { return guide }
    if !survey.hasAPIServer {
      return RecoveryGuide(
        "no API server is left, only arbiters", type: muster("role \(name) control-plane"),
        "If this machine cannot run Kubernetes, join another server instead.")
    }
    if let node = survey.turnedAway.first {
      return RecoveryGuide(
        "the cluster works, and was recovered without \(joinedList(survey.turnedAway, "and"))",
        lost: ["what only \(node) has"], type: "muster rejoin", on: node,
        "If it is gone for good: muster remove-node \(node)")
    }
    guard let node = survey.silent.first else { return withAllNodes }
    return RecoveryGuide(
      "the cluster works, but there is no answer from \(joinedList(survey.silent, "and"))",
      type: "muster recover", on: node, "If it is gone for good: muster remove-node \(node)")
  }

  private var withAllNodes: RecoveryGuide {
    let outvotedLoss = ["any writes that only those objects have"]
    if let outvotedObjects {
      return RecoveryGuide(
        "\(name) had other objects than the majority, and has moved them to \(outvotedObjects)",
        lost: outvotedLoss,
        type: "mkdir -p outvoted/log && cp -aT \(outvotedObjects) outvoted/log/datastore && muster "
          + "datastore export saved-objects --data-dir outvoted",
        "That saves them in a file. Delete both directories once you miss nothing.")
    }
    guard let problem else {
      return RecoveryGuide(
        "the cluster has a quorum and works", type: nil,
        "If an object was deleted or changed by mistake, muster undo takes that back. To find it: "
          + muster("history"))
    }
    guard let node = problem.node, node != name else {
      return RecoveryGuide(problem.text, type: muster("datastore status"))
    }
    return RecoveryGuide(
      problem.text, lost: problem.isOne(of: .outvoted, .diverged) ? outvotedLoss : [],
      type: "muster recover", on: node)
  }

  private func diverged(from others: [String], silent: [String]) -> RecoveryGuide {
    let others = joinedList(others, "and")
    let found = "the objects on \(name) differ from those on \(others), and no majority has decided"
    if let node = silent.first {
      return RecoveryGuide(
        found, lost: ["the writes that only the outvoted node has"], type: "muster recover",
        on: node,
        "Once it runs, a majority decides. If it is gone for good: muster remove-node \(node)")
    }
    return RecoveryGuide(
      found, lost: ["the writes that only \(name) has"], type: moveObjects, on: afterStop,
      "Then start the agent. To keep the objects of \(name) instead, run muster recover on "
        + "\(others).")
  }

  private func aboutObjects(silent: [String]) -> RecoveryGuide? {
    switch objects {
    case .intact: nil
    case .missing: withoutObjects
    case .diverged(let others): diverged(from: others, silent: silent)
    case .misplaced(let file):
      RecoveryGuide(
        "\(file) was moved, deleted or replaced, and only the running agent has its content",
        type: muster("datastore export saved-objects"),
        "If you moved it, move it back instead. Otherwise restart the agent after the export. If "
          + "no other server has the objects, then run: "
          + muster("datastore import --force saved-objects"))
    case .damaged:
      RecoveryGuide(
        "the datastore is damaged, and no other node has the objects",
        lost: ["the damaged objects, which the export names"],
        type: muster("datastore export saved-objects"),
        "Then: \(muster("datastore import --force saved-objects"))")
    case .awaited:
      RecoveryGuide(
        "the datastore refuses clients until objects are loaded",
        lost: ["what changed after the export"], type: muster("datastore import FILE"),
        "FILE is from muster datastore export. A file from muster backup needs muster restore.")
    case .diskFull:
      RecoveryGuide(
        "the disk of \(name) is full", type: "df -h \(path)/log/datastore/",
        "Make room. The datastore then goes on by itself.")
    case .fetching:
      RecoveryGuide(
        "\(name) lost its objects, and fetches them from the others",
        type: muster("datastore status"), "It shows how much is left to fetch.")
    case .lostWithoutLeader:
      RecoveryGuide(
        "\(name) lost its objects, and no node that has them leads the datastore",
        lost: ["what changed after the backup, if all nodes have lost their objects"],
        type: muster("datastore status"),
        "Start the servers that are down. If all have lost their objects, stop them, "
          + "and restore a backup.")
    case .ended(let reason):
      RecoveryGuide(
        "the datastore has ended on \(name): \(reason)", type: "systemctl restart muster",
        "If it ends again, the disk is failing. Then run muster leave, and join another machine.")
    case .failed(let reason):
      RecoveryGuide(
        "the datastore does not serve on \(name): \(reason)", type: muster("datastore status"))
    }
  }
}
