// The metrics that etcd's alerts and dashboards read, with etcd's names.

package import Basics
import Datastore

/// What a node has measured since its datastore started.
package struct EtcdMeasurements: Sendable {
  /// The size at which the store takes no more data, in bytes.
  package var sizeLimit = 0
  package var leaderChanges = 0
  /// The writes that were answered without a result.
  package var failedProposals = 0
  /// How long it took to make entries of the log durable.
  package var syncs = Histogram()
  /// How long it took to write records to their file.
  package var flushes = Histogram()
  /// For each peer, the frames that could not be sent.
  package var sendFailures: [UInt64: Int] = [:]
  /// For each peer, how long its answer to a heartbeat took.
  package var roundTrips: [UInt64: Histogram] = [:]

  package init() {}
}

/// Counts the calls of each method. Unknown ones are left out, since clients could invent any
/// number of them.
struct CallCounts {
  final class Method {
    fileprivate var started = 0
    /// The ended calls, by their code.
    fileprivate var handled = [Int](repeating: 0, count: codes.count)

    func ended(_ status: GRPCStatus) { handled[status.code] += 1 }
  }

  private static let codes = [
    "OK", "Canceled", "Unknown", "InvalidArgument", "DeadlineExceeded", "NotFound", "AlreadyExists",
    "PermissionDenied", "ResourceExhausted", "FailedPrecondition", "Aborted", "OutOfRange",
    "Unimplemented", "Internal", "Unavailable", "DataLoss", "Unauthenticated",
  ]
  private static let streams = ["Watch/Watch", "Lease/LeaseKeepAlive"]
  private static let names =
    streams + [
      "KV/Range", "KV/Put", "KV/DeleteRange", "KV/Txn", "KV/Compact", "Lease/LeaseGrant",
      "Lease/LeaseRevoke", "Lease/LeaseTimeToLive", "Lease/LeaseLeases", "Cluster/MemberList",
      "Maintenance/Status", "Maintenance/Alarm", "Maintenance/Defragment", "Maintenance/HashKV",
      "Maintenance/MoveLeader",
    ]

  private let methods = Dictionary(
    uniqueKeysWithValues: names.map { ("/etcdserverpb." + $0, Method()) })

  /// Counts the start of a call, and returns the counters of its method.
  func started(_ path: String) -> Method? {
    let method = methods[path]
    method?.started += 1
    return method
  }

  /// Adds all counters. Those at zero are needed too: Prometheus sees no rise in a first value.
  func add(to page: inout MetricsPage) {
    var started: [(MetricsPage.Labels, Int)] = []
    var handled: [(MetricsPage.Labels, Int)] = []
    for name in Self.names {
      guard let counts = methods["/etcdserverpb." + name] else { continue }
      let parts = name.split(separator: "/")
      let service = "etcdserverpb.\(parts[0])"
      let method = String(parts[1])
      let type = Self.streams.contains(name) ? "bidi_stream" : "unary"
      started.append(
        (["grpc_method": method, "grpc_service": service, "grpc_type": type], counts.started))
      for (code, count) in zip(Self.codes, counts.handled) {
        let labels: MetricsPage.Labels = [
          "grpc_code": code, "grpc_method": method, "grpc_service": service, "grpc_type": type,
        ]
        handled.append((labels, count))
      }
    }
    page.add("grpc_server_started_total", .counter, "The calls that began.", started)
    page.add("grpc_server_handled_total", .counter, "The calls that ended.", handled)
  }
}

extension EtcdService {
  var metrics: String {
    let status = backend.status
    let header = backend.header
    let measured = backend.measurements
    var page = MetricsPage()
    page.add(
      "etcd_server_has_leader", .gauge, "Whether a leader is known.", status.leader == 0 ? 0 : 1)
    page.add(
      "etcd_server_is_leader", .gauge, "Whether this member leads.",
      status.leader == header.member ? 1 : 0)
    page.add(
      "etcd_server_leader_changes_seen_total", .counter, "The leaders that became known.",
      measured.leaderChanges)
    page.add(
      "etcd_debugging_mvcc_current_revision", .gauge, "The newest revision.", header.revision)
    page.add(
      "etcd_mvcc_db_total_size_in_bytes", .gauge, "The size of the file.", status.size.file)
    page.add(
      "etcd_mvcc_db_total_size_in_use_in_bytes", .gauge, "The part of the file in use.",
      status.size.used)
    page.add(
      "etcd_server_quota_backend_bytes", .gauge, "The size at which writes are refused.",
      measured.sizeLimit)
    page.add(
      "etcd_server_proposals_applied_total", .gauge, "The last entry of the log that is applied.",
      status.appliedIndex)
    page.add(
      "etcd_server_proposals_failed_total", .counter,
      "The writes that timed out, or were refused because too many waited.",
      measured.failedProposals)
    page.add(
      "etcd_disk_wal_fsync_duration_seconds", "How long the disk took to store entries of the log.",
      [([:], measured.syncs)])
    page.add(
      "etcd_disk_backend_commit_duration_seconds", "How long the disk took to store records.",
      [([:], measured.flushes)])
    page.add(
      "etcd_network_peer_sent_failures_total", .counter, "The messages that could not be sent.",
      Self.labelled(measured.sendFailures))
    page.add(
      "etcd_network_peer_round_trip_time_seconds", "How long answers to heartbeats took.",
      Self.labelled(measured.roundTrips))
    calls.add(to: &page)
    return page.text
  }

  /// Names each peer as `etcdctl member list` does.
  private static func labelled<Value>(_ peers: [UInt64: Value]) -> [(MetricsPage.Labels, Value)] {
    peers.sorted { $0.key < $1.key }.map { (["To": String($0.key, radix: 16)], $0.value) }
  }
}
