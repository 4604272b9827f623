// The updates of an open history page. Each event is a record whose id is its index, from which a
// browser resumes by itself. Every two seconds a pulse reports the state of the connection to the
// cluster.

import Basics
import FeatureKit
import Hummingbird
import Membership
import NIOCore
import NodeKit
import Platform
import Projections
import Replay
import UndoFeature

struct PageStream: Sendable {
  let agent: RunningNode
  let history: ObjectHistory?
  let node: ControlPlane
  /// The last index that the page has received.
  let after: UInt64
  /// Throws once the client has lost the right to read events.
  let checkPermission: @Sendable () async throws -> Void

  /// What this node observes now, which the log may not record.
  private struct PresentState: Encodable {
    /// Milliseconds since 1970.
    var time: Int64
    var canLose: Int
    var quorumHeld: Bool
    /// The names of members that are out of contact.
    var missing: [String]
    /// The names of the other members whose Node is not Ready.
    var notReady: [String]
    var datastore: DatastoreCondition
    /// What `muster status` says after `next:`.
    var next: String?
    var backup: Backup?
  }

  /// The newest backup.
  private struct Backup: Encodable {
    /// Nil if the cluster has none.
    var ageSeconds: Int64?
    var isOverdue: Bool
  }

  /// Tells the page how current its data is.
  private struct Heartbeat: Encodable {
    var cluster: String
    /// The name of this node.
    var name: String
    var applied: UInt64
    /// The leader's name; nil without contact to a leader.
    var leader: String?
    /// Milliseconds since the last contact with a leader.
    var silent: Int64
    var present: PresentState

    enum CodingKeys: CodingKey { case cluster, name, applied, leader, silent, present }

    /// Encodes a missing leader as null.
    func encode(to encoder: any Encoder) throws {
      var values = encoder.container(keyedBy: CodingKeys.self)
      try values.encode(cluster, forKey: .cluster)
      try values.encode(name, forKey: .name)
      try values.encode(applied, forKey: .applied)
      try values.encode(leader, forKey: .leader)
      try values.encode(silent, forKey: .silent)
      try values.encode(present, forKey: .present)
    }
  }

  func response() -> Response {
    Response(
      status: .ok,
      headers: [.contentType: "text/event-stream", .cacheControl: "no-store"],
      body: ResponseBody { writer in
        // Reading much of the log must not block the event loop.
        try await withTaskExecutorPreference(globalConcurrentExecutor) {
          var writer = writer
          try await write(to: &writer)
          try await writer.finish(nil)
        }
      })
  }

  private func write(to writer: inout any ResponseBodyWriter) async throws {
    var recorder = TimelineRecorder()
    var last = after
    var archived: ArchivePosition?
    var incidents = TimelineIncidents()
    var datastore = DatastoreCondition()
    var due = MonotonicClock.now()
    // The response has begun, so a refusal can only end the stream.
    while !Task.isCancelled, isCurrent, (try? await checkPermission()) != nil {
      // Each event causes a pulse, but not a question to all other nodes.
      if MonotonicClock.now() >= due {
        datastore = await DatastoreQueries(agent).datastoreCondition(node)
        due = MonotonicClock.now() + .seconds(1)
      }
      try await send("event: pulse\ndata: \(try await pulse(datastore))\n\n", to: &writer)
      let history = EventHistory(LogSource(node.log, applied: node.appliedState.appliedIndex))
      if history.head > last, history.head >= history.first {
        // After a long interruption, skip to the oldest event that the page can show.
        last = max(last, TimelinePage.first(of: history.first...history.head) - 1)
      }
      // The client may lose its permission during a long backlog.
      while last < history.head, (try? await checkPermission()) != nil {
        let batch = try records(history, from: last + 1, &recorder)
        last = batch.last
        try await send(batch.text, to: &writer)
      }
      if let changed = try incidents.update(history, at: .now) {
        try await send("event: incidents\ndata: \(changed.line)\n", to: &writer)
      }
      try await sendObjects(after: &archived, to: &writer)
      await node.appliedState.applied.wait(above: last, timeout: .seconds(2))
    }
  }

  private func sendObjects(
    after known: inout ArchivePosition?, to writer: inout any ResponseBodyWriter
  ) async throws {
    guard let (line, end) = try await history?.timeline(after: known) else { return }
    try await send("event: objects\ndata: \(line)\n", to: &writer)
    known = end
  }

  /// Whether this node still runs as the control-plane node that the page was opened on.
  private var isCurrent: Bool {
    guard case .controlPlane(let current) = agent.mode, current === node else { return false }
    return !node.appliedState.isClosed
  }

  private func pulse(_ datastore: DatastoreCondition) async throws -> String {
    let present = await presentState(datastore)
    let leader = node.appliedState.leader
    let directory = node.appliedState.directory
    let leaderlessTime = node.appliedState.timeWithoutLeader
    return String(
      decoding: try JSON.encode(
        Heartbeat(
          cluster: agent.file.cluster, name: agent.settings.name,
          applied: node.appliedState.appliedIndex,
          leader: leader.map(directory.name),
          silent: leaderlessTime.wholeMilliseconds, present: present)),
      as: UTF8.self)
  }

  private func presentState(_ datastore: DatastoreCondition) async -> PresentState {
    let backup = await agent.backupStatus(node).map {
      Backup(
        ageSeconds: $0.exists ? $0.ageSeconds : nil, isOverdue: $0.ageSeconds > $0.limitSeconds)
    }
    let (cluster, health) = await node.observed()
    var facts = StatusFacts(cluster, now: .now, observedHealth: health, basis: .confirmed)
    facts.alerts = agent.board.alerts
    facts.datastore = datastore
    let report = StatusReport(facts)
    let availability = report.highAvailability
    let rows = report.nodes.rows
    let isVoter = cluster.voters.contains(health.observer)
    let linked = node.appliedState.links.peers(respondingOnly: isVoter)
    let missing = rows.filter { row in
      // Without a leader's report, a node knows only its own links to the voters.
      guard health.hasLeader else {
        return row.datastoreRole == .voter && !row.isHere && !linked.contains(row.id)
      }
      return row.state == .notReady && row.reason == nil
        || row.agentStatus == .notReady && row.state != .left && row.state != .joining
    }
    return PresentState(
      time: Timestamp.now.milliseconds, canLose: availability.canLose,
      quorumHeld: availability.quorumHeld, missing: missing.map(\.name),
      notReady: rows.filter { $0.reason != nil }.map(\.name), datastore: datastore,
      next: report.next, backup: backup)
  }

  private func records(
    _ history: EventHistory, from first: UInt64, _ recorder: inout TimelineRecorder
  ) throws -> (text: String, last: UInt64) {
    var text = ""
    var last = first
    let later = try history.laterEvidence(for: first - 1...first + 255)
    try history.walk(from: first, through: first + 255) { recorded, before, after in
      let record = recorder.record(recorded, before: before, after: after, later: later)
      text += "id: \(recorded.index)\ndata: \(record.line)\n"
      last = recorded.index
      return true
    }
    return (text, last)
  }

  private func send(_ text: String, to writer: inout any ResponseBodyWriter) async throws {
    try await writer.write(ByteBuffer(string: text))
  }
}
