// What the API needs from the node that runs the datastore.

package import Datastore

/// The datastore of this node. Everything runs on one event loop.
package protocol EtcdBackend: AnyObject {
  /// What each answer begins with.
  var header: ResponseHeader { get }
  var status: EtcdStatus { get }
  var members: [EtcdMember] { get }
  var measurements: EtcdMeasurements { get }
  /// How long no leader has been known; zero while one is.
  var timeWithoutLeader: Duration { get }
  /// Whether the store has reached its limit. It then only takes requests that free space.
  var isFull: Bool { get }
  /// Whether the disk has no space, so that this node may fall behind the others.
  var isDiskFull: Bool { get }
  /// Why clients should prefer the disk of another node; nil if they need not.
  var diskTrouble: String? { get }

  /// Lends the state that is applied here.
  func withStore<Result>(_ body: (borrowing Store) throws -> Result) throws -> Result
  /// Applies a request on all nodes.
  func submit(
    _ kind: RequestKind, _ request: ArraySlice<UInt8>, _ answer: @escaping (StoreAnswer) -> Void)
  /// Finds out whether the state here is current, and calls `answer` once it is.
  func confirm(_ answer: @escaping (_ isCurrent: Bool) -> Void)
  /// Returns how many seconds a lease lasts; nil if there is none.
  func remainingSeconds(of lease: LeaseID) -> Int64?
  /// Returns a random id for a lease.
  func newLeaseID() -> LeaseID
  /// Gives the space that compactions have freed back to the disk, and calls `answer` then.
  func shrink(_ answer: @escaping (_ failure: String?) -> Void)
  /// The disk cannot be read. The node has to stop.
  func failed(_ error: any Error)
}

/// What `etcdctl endpoint status` shows.
package struct EtcdStatus: Sendable {
  package var leader: UInt64
  package var index: UInt64
  package var appliedIndex: UInt64
  /// The bytes that count towards the limit: with the free part of the file, and without.
  package var size: (file: Int, used: Int)
  package var sizeLimit: Int
  package var isLearner: Bool

  package init(
    leader: UInt64, index: UInt64, appliedIndex: UInt64, size: (file: Int, used: Int),
    sizeLimit: Int, isLearner: Bool
  ) {
    self.leader = leader
    self.index = index
    self.appliedIndex = appliedIndex
    self.size = size
    self.sizeLimit = sizeLimit
    self.isLearner = isLearner
  }
}

package struct EtcdMember: Sendable {
  package var id: UInt64
  package var name: String
  package var peerURL: String
  /// Nil if clients cannot reach it over the network.
  package var clientURL: String?
  package var isLearner: Bool

  package init(id: UInt64, name: String, peerURL: String, clientURL: String?, isLearner: Bool) {
    self.id = id
    self.name = name
    self.peerURL = peerURL
    self.clientURL = clientURL
    self.isLearner = isLearner
  }
}
