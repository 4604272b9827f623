// Tells whether an agent would start with some options. `doctor` and `agent-options` call the same
// functions as the agent's start, so they refuse the same files.

import Basics
import EventLog
package import Membership
import Platform
import Replay

extension AgentOptions {
  /// Throws what the start of an agent would throw for these merged options. A missing address is
  /// no error, because the agent waits for it.
  /// - Parameters:
  ///   - recorded: this node's file from its last run.
  ///   - state: returns the state after the node's log; nil if it is not known.
  package func check(recorded: NodeFile?, state: () throws -> Cluster?) throws {
    // Whether the agent would choose another address does not matter, and may need the log.
    var settled = recorded
    settled?.isAddressChosen = true
    try locating {
      _ = try LogOutput.logger(level: logLevel, format: logFormat)
      let settings = try self.settings(recorded: settled, among: [], takesVirtual: true).settings
      guard let recorded, recorded.name != settings.name else { return }
      try recorded.checkRename(to: settings.name, in: settings.dataDirectory, state: state)
    }
  }
}

extension NodeFile {
  /// Refuses another name, unless the node is alone in its cluster.
  /// - Parameter state: returns the state after the node's log; nil if it is not known.
  /// - Throws: `Failure` with exit code 2.
  package func checkRename(
    to newName: String, in directory: DataDirectory, state: () throws -> Cluster?
  ) throws {
    guard let why = try renameObstacle(directory, state) else { return }
    throw Failure(
      "--name \(newName): this node is known as \(name) in its cluster, and \(why). Start it as "
        + "\(name), or take it out with muster leave and then start it as \(newName)", .usage)
  }

  private func renameObstacle(_ directory: DataDirectory, _ state: () throws -> Cluster?) throws
    -> String?
  {
    if role == .worker { return "it is a worker there" }
    if departed != nil { return "it was removed there, which muster leave completes" }
    for intent in PendingIntent.allCases where directory.exists(intent.path(directory)) {
      return "\(intent.noun) has no outcome yet"
    }
    guard let state = try state() else { return nil }
    guard let ownID = nodeID, state.node(ownID)?.isActive == true else {
      return "the cluster's log has not arrived yet"
    }
    if state.incarnation > 1 {
      return "its log continues another cluster's, and a new name would move it to archive/ "
        + "(muster import --seed takes --name, too)"
    }
    let others = state.nodes.filter { $0.isActive && $0.id != ownID }.map(\.name)
    return others.isEmpty ? nil : "\(joinedList(others, "and")) know it by that name"
  }
}

extension DataDirectory {
  /// Reads the state after the node's log. This process must not have the log open.
  package func recordedState() throws -> Cluster {
    let log = try GuardedLogReader.open(self.log, allowsNewProcess: false)
    defer { log.close() }
    let history = EventHistory(LogSource(log))
    return try history.state(at: history.head)
  }
}
