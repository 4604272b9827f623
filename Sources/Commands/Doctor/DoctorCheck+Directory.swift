// Checks of the data dir (presence, owner, permissions, leftovers) and of the node's identity.

import Membership
import NodeKit
import Platform

extension DoctorCheck {
  static let directory = [
    DoctorCheck("DIR-01", "data dir") { facts in
      guard let root = facts.file("") else {
        if facts.accessProblem != nil {
          return .fail(
            "uid \(facts.user) has no permission to access \(facts.directory)",
            fix: "sudo \(facts.muster("doctor"))")
        }
        return .fail(
          "\(facts.directory) does not exist: no node was started here, or --data-dir is wrong;"
            + " \(DoctorFacts.firstSteps)",
          next: facts.initCommand)
      }
      guard root.kind == .directory else {
        return .fail("\(facts.directory) is not a directory", next: "ls -ld \(facts.path())")
      }
      if facts.isHung {
        return .fail(
          "\(facts.directory) does not respond: its disk or file server hangs",
          next: "dmesg | tail; df \(facts.path())")
      }
      if facts.accessProblem != nil {
        return .warn(
          "\(facts.directory) belongs to uid \(root.owner), and uid \(facts.user) cannot read it",
          fix: "sudo \(facts.muster("doctor"))")
      }
      return .pass("\(facts.directory), owned by uid \(root.owner)")
    },
    DoctorCheck("DIR-02", "mode of the data dir") { facts in
      guard let root = facts.file(""), root.kind == .directory else {
        return .skip("there is no data dir")
      }
      return root.mode & 0o077 == 0
        ? .pass(octal(root.mode))
        : .fail(
          "other users can access it (\(octal(root.mode))), so the agent refuses to start",
          fix: "chmod 700 \(facts.path())")
    },
    onFiles("DIR-03", "modes of secret files") { facts in
      let open = facts.files.filter {
        isSecret($0.path) && $0.kind == .file && $0.mode & 0o077 != 0
      }
      guard !open.isEmpty else {
        return .pass("\(facts.files.count { isSecret($0.path) }), none accessible to other users")
      }
      let names = open.map { "\($0.path) (\(octal($0.mode)))" }.joined(separator: ", ")
      let paths = open.map { facts.path($0.path) }.joined(separator: " ")
      return .fail(
        "\(names) \(open.count == 1 ? "is secret" : "are secret"), but other users have access",
        fix: "chmod 600 \(paths)")
    },
    onFiles("DIR-04", "owner of the files") { facts in
      guard let owner = facts.file("")?.owner else { return .skip("there is no data dir") }
      // Hooks and bundles may belong to root (HOOK-01, HOOK-03).
      let foreign = facts.files.filter { file in
        file.owner != owner
          && !["hooks.d", "bundle"].contains { file.path == $0 || file.path.hasPrefix("\($0)/") }
      }
      guard let first = foreign.first else { return .pass("all belong to uid \(owner)") }
      return .fail(
        "\(first.path) belongs to uid \(first.owner), the data dir to uid \(owner)",
        fix: "chown -R \(owner) \(facts.path())")
    },
    DoctorCheck("DIR-05", "length of the socket's path") { facts in
      let length = facts.directory.utf8.count + "/agent.sock".utf8.count
      return length < 108
        ? .pass("\(length) bytes of 107")
        : .fail(
          "\(length) bytes, but at most 107 are possible, so no agent can run there: move it",
          fix: "mv -T \(facts.path()) \(DataDirectory.defaultPath) && muster agent")
    },
    onFiles("DIR-06", "admin socket") { facts in
      switch (facts.file("agent.sock") != nil, facts.socketAnswers, facts.agent) {
      case (true, true?, _): return .pass("it answers")
      case (true, _, nil):
        return .warn(
          "agent.sock is left over from a killed agent; the next agent replaces it",
          fix: facts.startCommand)
      case (true, _, let agent?):
        return .fail(
          "the agent (pid \(agent.pid)) does not answer there; it is "
            + (agent.isSuspended ? "stopped by a signal" : "busy or stuck"),
          fix: agent.isSuspended ? "kill -CONT \(agent.pid)" : facts.restartCommand)
      case (false, _, nil): return .pass("no agent, no socket")
      case (false, _, let agent?):
        return .fail(
          "the agent (pid \(agent.pid)) runs, but its socket is missing", fix: facts.restartCommand)
      }
    },
    onFiles("DIR-07", "unfinished changes") { facts in
      let unfinished = [
        ("join.json", "a join"), ("leave.json", "a leave"),
        ("identity.new", "a change of identity"), ("log.new", "the creation of a log"),
      ].filter { facts.file($0.0) != nil }
      guard !unfinished.isEmpty else { return .pass("none") }
      let names = unfinished.map { "\($0.1) (\($0.0))" }.joined(separator: ", ")
      guard facts.agent != nil else {
        return .warn(
          "\(names) did not finish; the agent finishes it when it starts", fix: facts.startCommand)
      }
      let intent = PendingIntent.allCases.first { facts.file("\($0.rawValue).json") != nil }
      return intent.map { intent in
        .warn(
          "\(names) has no result yet; the agent finishes it if the cluster accepted it, and"
            + " drops it otherwise. To cancel it now:",
          fix: facts.muster("\(intent.rawValue) --cancel"))
      } ?? .warn("\(names) did not finish", next: facts.muster("status"))
    },
    onFiles("DIR-08", "old logs") { facts in
      let damaged = facts.files.filter { $0.path.hasPrefix("log.") && $0.path != "log.new" }
        .filter { !$0.path.contains("/") }
      let size = "\(facts.archiveBytes >> 20) MiB"
      if let first = damaged.first {
        return .warn(
          "\(first.path) was kept by a repair; archive/ has \(size)",
          next: "du -sh \(facts.path(first.path)) \(facts.path("archive"))")
      }
      return facts.archiveBytes > 1 << 30
        ? .warn(
          "archive/ has \(size), in old logs and in damaged files",
          next: "du -sh \(facts.path("archive"))/*")
        : .pass("archive/ has \(size)")
    },
    onFiles("DIR-09", "agent.yaml") { facts in
      let edit = "${EDITOR:-vi} " + (facts.optionsFile.map(shellQuoted) ?? facts.path("agent.yaml"))
      if let problem = facts.optionsProblem { return .fail(problem, next: edit) }
      if !facts.unknownOptions.isEmpty {
        return .warn(facts.unknownOptions.joined(separator: "; "), next: edit)
      }
      let isUsed = facts.optionsFile != nil || facts.file("agent.yaml") != nil
      return .pass(isUsed ? "the agent accepts it" : "not used")
    },
  ]

  /// Returns the permission bits with four octal digits.
  static func octal(_ mode: UInt32) -> String {
    let text = String(mode & 0o7777, radix: 8)
    return String(repeating: "0", count: max(0, 4 - text.count)) + text
  }

  /// Returns whether the file holds keys, tokens or the log.
  private static func isSecret(_ path: String) -> Bool {
    ["kubeconfig", "join.json", "leave.json", "metrics-token"].contains(path)
      || path.hasSuffix(".key")
      || ["identity/", "log/", "received/", "bundle/", "components/"].contains {
        path.hasPrefix($0)
      }
  }

  static let identity = [
    onFiles("ID-01", "node.json") { facts in
      switch facts.node {
      case .value(let node): return .pass("\(node.name), \(node.role.rawValue)")
      case .absent:
        return .warn("there is none: no node was started here yet", fix: facts.startCommand)
      case .unusable(let reason), .unreadable(let reason):
        return .fail(reason, next: "cat \(facts.path("identity/node.json"))")
      }
    },
    onFiles("ID-02", "key and certificate") { facts in
      switch facts.identity {
      case .value: return .pass("they fit each other")
      case .absent where facts.node.value == nil: return .skip("there is no node yet")
      case .absent:
        return .fail(
          "node.key or node.crt is missing: this node cannot prove who it is; restore them, or"
            + " remove the node from its cluster and start with an empty data dir",
          next: "ls -l \(facts.path("identity"))")
      case .unusable(let reason), .unreadable(let reason):
        return .fail(reason, next: "ls -l \(facts.path("identity"))")
      }
    },
    onState("ID-03", "key in the log") { facts, _ in
      guard let key = facts.identity.value else { return .skip("there is no usable key") }
      guard let member = facts.member else {
        return .warn(
          "the log does not list this node as a member (yet)", next: facts.muster("status"))
      }
      return member.record.key == key
        ? .pass("the log has this key for this node")
        : .fail(
          "the log has another key for \(member.name), so no other node accepts it; restore"
            + " identity/, or remove the node and join it again",
          next: "ls -l \(facts.path("identity"))")
    },
    onFiles("ID-04", "membership") { facts in
      if let departure = facts.node.value?.departed {
        return .fail(
          "this node is no longer a member: \(departure.how) at index \(departure.index) by"
            + " \(departure.actor)",
          fix: facts.muster(departure.isByRecovery ? "rejoin" : "leave"))
      }
      if let departure = facts.reportedDeparture {
        return .fail(
          "this node is no longer a member: \(departure)", fix: facts.muster("leave --local"))
      }
      if let node = facts.node.value?.nodeID, let departure = facts.state?.departed(node) {
        return .fail(
          "this node is no longer a member, since index \(departure.index), by \(departure.actor)",
          fix: facts.muster("leave"))
      }
      return facts.node.value == nil
        ? .skip("there is no node yet") : .pass("nothing says that this node left")
    },
  ]
}
