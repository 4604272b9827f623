// What clients ask of this node's datastore.

import Basics
package import Datastore
import NIOCore
import Raft
import Replication

extension DatastoreNode: EtcdBackend {
  package var header: ResponseHeader {
    ResponseHeader(
      cluster: options.cluster, member: options.node, revision: replica.store.revision,
      term: replica.raft.term)
  }

  package var status: EtcdStatus {
    EtcdStatus(
      leader: replica.leader ?? 0, index: replica.raft.commitIndex,
      appliedIndex: replica.position.index,
      size: (size.counted + size.free, size.counted), sizeLimit: sizeLimit,
      isLearner: !replica.raft.configuration.isVoter(options.node))
  }

  package var members: [EtcdMember] { host.members() }

  package var timeWithoutLeader: Duration {
    guard replica.leader == nil else { return .zero }
    return host.clock().elapsed(since: replica.leaderSince)
  }

  package var isFull: Bool { size.counted > sizeLimit || isDiskFull }

  package var diskTrouble: String? {
    // A write also waits on a full disk, which has its own alarm.
    if replica.hangingTime != nil, !isDiskFull { return "the disk hangs" }
    // A slow node that still leads has no better one beside it.
    return replica.isDiskTooSlow && !replica.isLeader ? "the disk is far too slow" : nil
  }

  package func withStore<Result>(_ body: (borrowing Store) throws -> Result) throws -> Result {
    try body(replica.store)
  }

  package func submit(
    _ kind: RequestKind, _ request: ArraySlice<UInt8>, _ answer: @escaping (StoreAnswer) -> Void
  ) {
    guard !isStopped else { return answer(.timedOut) }
    lastCaller += 1
    let start = host.clock()
    answers[lastCaller] = { [self] in
      latency.writes.record(from: start, to: host.clock())
      answer($0)
    }
    step(.submit(lastCaller, kind, request))
  }

  package func confirm(_ answer: @escaping (Bool) -> Void) {
    guard !isStopped else { return answer(false) }
    lastCaller += 1
    let start = host.clock()
    reads[lastCaller] = { [self] in
      latency.reads.record(from: start, to: host.clock())
      answer($0)
    }
    // A node that is behind cannot catch up then.
    if isDiskFull {
      loop.assumeIsolated().scheduleTask(in: .seconds(1)) { [self, caller = lastCaller] in
        reads.removeValue(forKey: caller)?(false)
      }
    }
    step(.read(lastCaller))
  }

  package func remainingSeconds(of lease: LeaseID) -> Int64? {
    replica.remainingSeconds(of: lease)
  }

  package func newLeaseID() -> LeaseID { LeaseID(host.randomNumber() >> 1 | 1) }

  /// Whether this node's files were damaged or lost, and it has not fetched everything again.
  package var hasLostObjects: Bool { replica.hasLostObjects }

  package func failed(_ error: any Error) { stop(because: "\(error)") }
}
