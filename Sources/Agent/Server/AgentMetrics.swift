// The metrics of an agent. Names and labels stay for good: alerts and dashboards rely on them.
//
// Whatever may hang, like a disk, is waited for only as long as a scrape can take.

import Basics
import DatastoreServer
import EventLog
import FeatureKit
import Hummingbird
import Kubernetes
import Membership
import NIOCore
import NodeKit
import Platform
import Projections
import Replication
import Rules
import Transport

/// Gathers the metrics of a node.
struct AgentMetrics: Sendable {
  let agent: RunningNode

  /// How long a scrape waits for the disk, and for the datastore.
  private static let timeout = Duration.seconds(1)

  /// Returns a page for Prometheus.
  func response() async -> Response {
    let text = await withTaskExecutorPreference(globalConcurrentExecutor) {
      var page = MetricsPage()
      page.add(
        "muster_info", .gauge, "Always 1, with the version and the name of this node.", 1,
        labels: ["version": Version.program, "node": agent.settings.name])
      page.add(
        "muster_ready", .gauge, "Whether this node is ready, as /readyz says.",
        await agent.unreadinessForClients() == nil ? 1 : 0)
      await addFiles(to: &page)
      addHooks(to: &page)
      await addComponents(to: &page)
      addProbes(to: &page)
      var failing = boardConditions
      switch agent.mode {
      case .controlPlane(let node):
        let hasQuorum = await addCluster(of: node, to: &page).quorumHeld
        failing[["quorum", Alert.wholeCluster]] = !hasQuorum
        await addLog(of: node, to: &page)
        await addLinks(of: node, to: &page)
        let datastore = await addDatastore(of: node, to: &page)
        failing[[Alert.datastore, Alert.wholeCluster]] = datastore.map { !$0.failures.isEmpty }
        addControllers(of: node, to: &page)
        if let backup = await agent.backupStatus(node) { add(backup, to: &page) }
        if let proxy = agent.controlPlaneProxy.value { add(proxy, to: &page) }
      case .worker(let worker): if agent.settings.hasProxy { add(worker.proxy, to: &page) }
      case .starting, .departed: break
      }
      addConditions(failing, to: &page)
      return page.text
    }
    return Response(
      status: .ok, headers: [.contentType: MetricsPage.contentType],
      body: .init(byteBuffer: ByteBuffer(string: text)))
  }

  private func addFiles(to page: inout MetricsPage) async {
    let directory = agent.directory
    let found = await TimeLimit.runBlocking(Self.timeout, for: "the disks") {
      let spaces = directory.disks.compactMap(DiskSpace.init(at:))
      return (spaces.min { $0.free < $1.free }, directory.certificateEnds)
    }
    guard let (space, ends) = found else { return }
    if let space {
      page.add(
        "muster_disk_size_bytes", .gauge, "The size of the node's fullest file system.", space.size)
      page.add("muster_disk_free_bytes", .gauge, "The free space on that file system.", space.free)
    }
    page.add(
      "muster_certificate_expiry_timestamp_seconds", .gauge,
      "When the certificates end that this node has for the Kubernetes API, since 1970.",
      ends.map { (["certificate": $0.name], $0.end.seconds) })
  }

  private func addHooks(to page: inout MetricsPage) {
    page.add(
      "muster_hooks_failing", .gauge, "Hooks that failed and will be tried again.",
      agent.hooks.failures.count)
    if let handled = agent.hooks.handled {
      page.add(
        "muster_hooks_handled_index", .gauge, "The last event whose hooks have all run.", handled)
    }
    page.add(
      "muster_hook_runs_total", .counter, "Runs of hooks.",
      agent.hooks.runs.sorted { $0.key < $1.key }.map {
        run, count -> (MetricsPage.Labels, UInt64) in
        let words = run.split(separator: " ").map(String.init)
        return (["hook": words[0], "result": words[1]], count)
      })
  }

  private func addComponents(to page: inout MetricsPage) async {
    guard let supervisor = agent.supervisor.value,
      let rows = await TimeLimit.run(Self.timeout, { await supervisor.answer.components })
    else { return }
    page.add(
      "muster_component_ready", .gauge, "Whether a Kubernetes component that muster runs is ready.",
      rows.map { (["component": $0.name], $0.state == .ready ? 1 : 0) })
    page.add(
      "muster_component_restarts_total", .counter, "How often such a component ended or hung.",
      rows.map { (["component": $0.name], $0.restarts) })
  }

  /// Whether each condition fails, by its id and its subject.
  private var boardConditions: [[String]: Bool] {
    let now = agent.board.clock.now
    return Dictionary(
      agent.board.conditions.map { ([$0.id, $0.subject], $0.failure(at: now) != nil) },
      uniquingKeysWith: { $0 || $1 })
  }

  private func addConditions(_ failing: [[String]: Bool], to page: inout MetricsPage) {
    page.add(
      "muster_condition_failing", .gauge, "Whether a condition fails, or has stayed unknown.",
      failing.sorted { $0.key.lexicographicallyPrecedes($1.key) }.map {
        names, fails -> (MetricsPage.Labels, Int) in
        (["condition": names[0], "subject": names[1]], fails ? 1 : 0)
      })
  }

  private func addProbes(to page: inout MetricsPage) {
    let failures = agent.board.alerts.compactMap(\.probe)
    let series = Set(failures.map { [$0.step, $0.from, $0.to] })
    page.add(
      "muster_probe_failing", .gauge, "1 for each step of a probe that keeps failing.",
      series.sorted { $0.lexicographicallyPrecedes($1) }.map { names -> (MetricsPage.Labels, Int) in
        (["step": names[0], "from": names[1], "to": names[2]], 1)
      })
  }

  private func add(_ proxy: TCPProxy, to page: inout MetricsPage) {
    let backends = proxy.backends.filter(\.isListed)
    let counters = proxy.counters
    page.add(
      "muster_proxy_backends", .gauge, "API servers that this node's proxy knows.", backends.count)
    page.add(
      "muster_proxy_healthy_backends", .gauge, "API servers that answer the proxy.",
      backends.count { $0.failureReason == nil })
    page.add(
      "muster_proxy_connections", .gauge, "Clients that are connected to the proxy.", counters.open)
    page.add(
      "muster_proxy_refused_total", .counter, "Clients for which the proxy found no API server.",
      counters.allServersFailed + counters.withoutBackend)
  }

  // MARK: Control-plane nodes

  private func addCluster(of node: ControlPlane, to page: inout MetricsPage) async
    -> HighAvailability
  {
    let (cluster, health) = await node.observed()
    let (clockOffset, abstains) = await node.driver.withReplica { ($0.clockOffset, $0.abstains) }
    let availability = HighAvailability(cluster, observedHealth: health)
    let datastore = DatastoreNodes(cluster)
    let rows = NodeTable(cluster, now: .now, observedHealth: health).rows
    let voters = datastore.masters.count
    let leader = node.appliedState.leader
    let isLeader = leader != nil && leader == agent.file.nodeID
    let counts: [(name: String, help: String, value: Int)] = [
      ("muster_ha_can_lose", "How many more nodes may fail.", availability.canLose),
      (
        "muster_high_availability", "Whether one more node may fail.",
        availability.isHighlyAvailable ? 1 : 0
      ),
      ("muster_voters", "Nodes that vote.", voters),
      (
        "muster_healthy_voters", "Voters in contact, caught up and able to write.",
        max(0, voters - availability.uncounted.count)
      ),
      ("muster_standbys", "Nodes that can replace a voter.", datastore.standbys.count),
      ("muster_nodes", "Members of the cluster.", rows.count),
      (
        "muster_nodes_not_ready",
        "Members without contact or without a Ready Node, except those in maintenance.",
        rows.count { ($0.status == .notReady || $0.reason != nil) && $0.state != .maintenance }
      ),
      ("muster_has_leader", "Whether this node knows a leader.", leader == nil ? 0 : 1),
      ("muster_is_leader", "Whether this node leads.", isLeader ? 1 : 0),
      ("muster_abstains", "Whether this node does not vote for now.", abstains ? 1 : 0),
    ]
    for count in counts { page.add(count.name, .gauge, count.help, count.value) }
    let indexes: [(name: String, help: String, value: UInt64)] = [
      ("muster_raft_term", "The term of the last event applied here.", cluster.term),
      ("muster_applied_index", "The last event applied here.", cluster.lastIndex),
      ("muster_last_index", "The last event in the log here.", node.log.lastIndex),
      (
        "muster_endpoint_index", "The last event that changed the list of API servers.",
        cluster.endpointIndex
      ),
    ]
    for index in indexes { page.add(index.name, .gauge, index.help, index.value) }
    let peers = rows.filter { isLeader && !$0.isHere && $0.role == .controlPlane }
    page.add(
      "muster_replication_lag_entries", .gauge,
      "Events that another server lacks. Only the leader tells this.",
      peers.compactMap { row in row.lag.map { (["peer": row.name], $0) } })
    let offsets: [(MetricsPage.Labels, Double)] =
      clockOffset.map { [(MetricsPage.Labels(), Double($0.wholeMilliseconds) / 1000)] } ?? []
    page.add(
      "muster_clock_offset_seconds", .gauge,
      "How far this node's clock is ahead of the median of the voters' clocks.", offsets)
    return availability
  }

  private func addControllers(of node: ControlPlane, to page: inout MetricsPage) {
    let loops = node.kubernetes.value?.controllers.loops ?? []
    page.add(
      "muster_controller_failing", .gauge, "Changes and watches that keep failing.",
      loops.map { (["controller": $0.name], $0.lastingFailures.count { !$0.isReadOnly }) })
    page.add(
      "muster_controller_failures_total", .counter, "Requests of a controller that failed.",
      loops.map { (["controller": $0.name], $0.state.failureCount) })
  }

  private func add(_ backup: BackupStatus, to page: inout MetricsPage) {
    page.add(
      "muster_backup_age_seconds", .gauge,
      "The age of the newest backup, or of the cluster if it has none.", backup.ageSeconds)
    page.add(
      "muster_backup_age_limit_seconds", .gauge, "The age above which a backup is overdue.",
      backup.limitSeconds)
    page.add(
      "muster_backup_failing", .gauge, "Whether this node's last scheduled backup failed.",
      backup.failure == nil ? 0 : 1)
  }

  private func addLog(of node: ControlPlane, to page: inout MetricsPage) async {
    let meter = await node.driver.meter
    page.add(
      "muster_leader_changes_total", .counter, "Elections of a leader that this node has seen.",
      meter.leaderChanges)
    page.add(
      "muster_commit_duration_seconds", "From a request on this node to its commit.",
      [([:], meter.commits)])
    page.add(
      "muster_log_sync_duration_seconds", "How long the disk took to store events and votes.",
      [([:], meter.syncs)])
    let log = node.log
    // A size that cannot be read in time is left off the page.
    let space: LogSpace? =
      await TimeLimit.runBlocking(Self.timeout, for: "the log's size") { try? log.space() } ?? nil
    guard let space else { return }
    page.add("muster_log_size_bytes", .gauge, "The size of the log of events.", space.used)
    page.add(
      "muster_log_limit_bytes", .gauge, "The size that the log of events can have.", space.mapSize)
  }

  private func addLinks(of node: ControlPlane, to page: inout MetricsPage) async {
    func addReasons(_ name: String, _ help: String, _ counts: [String: UInt64]) {
      page.add(
        name, .counter, help,
        counts.sorted { $0.key < $1.key }.map { (["reason": $0.key], $0.value) })
    }
    let links = node.links.counters
    page.add(
      "muster_link_frames_sent_total", .counter, "Messages sent to servers.",
      links.framesSent)
    page.add(
      "muster_link_frames_received_total", .counter, "Messages received from servers.",
      links.framesReceived)
    page.add(
      "muster_link_frames_dropped_total", .counter,
      "Messages that were not sent, for lack of a link or of room.", links.framesDropped)
    page.add(
      "muster_frames_malformed_total", .counter, "Received messages that could not be read.",
      node.driver.malformedFrames)
    addReasons("muster_link_closed_total", "Links that closed.", links.closed)
    addReasons(
      "muster_raft_refused_total", "Received messages of Raft that were rejected.",
      await node.driver.withReplica { $0.rejectedMessages })
  }

  private func add(_ condition: DatastoreCondition, to page: inout MetricsPage) {
    page.add(
      "muster_datastore_available", .gauge, "Whether the cluster's datastore takes writes.",
      condition.available ? 1 : 0)
    page.add(
      "muster_datastore_problems", .gauge, "Problems of the datastore, on any server.",
      DatastoreCondition.Kind.allCases.map { kind -> (MetricsPage.Labels, Int) in
        (["kind": kind.rawValue], condition.problems.count { $0.isOne(of: kind) })
      })
  }

  /// - Returns: The condition of the cluster's datastore; nil if it has none.
  private func addDatastore(of node: ControlPlane, to page: inout MetricsPage) async
    -> DatastoreCondition?
  {
    let datastore = node.datastore
    guard datastore.isFounded else { return nil }
    async let surveyed = DatastoreQueries(agent).datastoreCondition(node)
    // A datastore that does not answer in time shows as not running.
    let condition: DatastoreMember.Condition? =
      await TimeLimit.run(Self.timeout) {
        try? await datastore.condition()
      } ?? nil
    page.add(
      "muster_datastore_running", .gauge, "Whether the datastore runs on this node.",
      condition?.state == .running ? 1 : 0)
    add(await surveyed, to: &page)
    if let report = condition?.report { add(report, of: node, to: &page) }
    return await surveyed
  }

  private func add(_ report: DatastoreReport, of node: ControlPlane, to page: inout MetricsPage) {
    page.add(
      "muster_datastore_has_leader", .gauge, "Whether the datastore has a leader.",
      report.leader == nil ? 0 : 1)
    page.add(
      "muster_datastore_revision", .gauge, "The newest revision applied here.", report.revision)
    page.add(
      "muster_datastore_keys", .gauge, "Keys of the datastore that have a value.", report.keys ?? 0)
    page.add(
      "muster_datastore_size_bytes", .gauge, "The size of all revisions that are kept.",
      report.size)
    page.add(
      "muster_datastore_limit_bytes", .gauge, "The size at which writes are refused.",
      report.sizeLimit)
    page.add(
      "muster_datastore_connections", .gauge, "Connections of clients to this node.",
      report.connections)
    page.add("muster_datastore_watches", .gauge, "What clients watch on this node.", report.watches)
    page.add(
      "muster_datastore_request_duration_seconds",
      "From a request on this node to its commit, or until the state here was known to be current.",
      [
        (["type": "read"], report.latency.reads), (["type": "write"], report.latency.writes),
      ])
    page.add(
      "muster_datastore_sync_duration_seconds", "How long the disk took to store requests.",
      [([:], report.syncs)])
    let members = (report.members ?? [:]).sorted { $0.key < $1.key }
    let directory = node.appliedState.directory
    page.add(
      "muster_datastore_lag_entries", .gauge,
      "Requests that another server lacks. Only the datastore's leader tells this.",
      members.filter { $0.key != report.leader }.map {
        (["peer": directory.name(of: NodeID($0.key))], $0.value.lag)
      })
  }
}
