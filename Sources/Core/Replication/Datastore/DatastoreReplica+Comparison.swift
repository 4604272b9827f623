// Compares the objects here with those of the other members.
//
// Raft keeps members equal only as long as disks and programs are right. So each note has the
// digest of its sender's objects after an entry, and the receiver compares it with its own digest
// after that entry. Members that differ ignore each other's messages: no majority mixes two
// histories. Once a majority agrees with the leader, it tells the odd member, which stops.

import Datastore
import DequeModule
package import Raft

/// Which members have the same objects as this node.
struct ObjectComparison: Sendable {
  /// The objects here after each of the newest entries, without gaps.
  private(set) var recent: Deque<AppliedObjects> = []
  /// The start of each peer that the other values are about.
  var starts: [PeerID: UInt64] = [:]
  /// What peers have applied, and this node has not yet.
  var pending: [PeerID: AppliedObjects] = [:]
  /// The last index at which each peer had the same objects.
  var agreeing: [PeerID: Index] = [:]
  /// An index at which each peer had other objects.
  var differing: [PeerID: Index] = [:]

  /// Notes are only milliseconds old, unless their sender lags.
  private static let keptEntries = 4096

  mutating func record(_ objects: AppliedObjects) {
    if recent.last?.place.index != objects.place.index &- 1 { recent.removeAll() }
    if recent.count == Self.keptEntries { recent.removeFirst() }
    recent.append(objects)
  }

  func objects(at index: Index) -> AppliedObjects? {
    guard let first = recent.first?.place.index, index >= first, index - first < recent.count
    else { return nil }
    return recent[Int(index - first)]
  }
}

extension DatastoreReplica {
  var appliedObjects: AppliedObjects {
    AppliedObjects(
      place: LogRank(term: position.term, index: position.index), revision: store.revision,
      digest: store.digest)
  }

  /// Returns whether a peer had the same objects when they were last compared; nil if they were
  /// not, since either of them started.
  package func hasSameObjects(as peer: PeerID) -> Bool? {
    comparison.differing[peer] != nil ? false : comparison.agreeing[peer] != nil ? true : nil
  }

  /// The members whose objects differ from those here.
  package var differingPeers: [PeerID] { comparison.differing.keys.sorted() }

  /// Whether the objects here may be the wrong ones: they differ, and no leader has the same.
  package var areObjectsInDoubt: Bool { !comparison.differing.isEmpty && raft.leader == nil }

  mutating func compare(_ note: DatastoreNote, of peer: PeerID) {
    let differs = note.differingStart == start
    if differs, note.isOutvoted {
      effects.isOutvoted = true
      return halt(
        "at revision \(store.revision), its objects differ from those of a majority of the voters")
    }
    if comparison.starts.updateValue(note.start, forKey: peer) != note.start { forget(peer) }
    compare(note.applied, of: peer)
    if differs, comparison.agreeing[peer] ?? 0 < note.differsAt {
      noteDifference(of: peer, at: note.differsAt)
    }
  }

  /// Drops the results for a peer, which may have replaced its objects.
  mutating func forget(_ peer: PeerID) {
    comparison.pending[peer] = nil
    comparison.agreeing[peer] = nil
    comparison.differing[peer] = nil
  }

  /// Compares what peers had applied before this node did.
  mutating func comparePending() {
    guard !comparison.pending.isEmpty else { return }
    for (peer, objects) in comparison.pending.sorted(by: { $0.key < $1.key })
    where objects.place.index <= position.index {
      comparison.pending[peer] = nil
      compare(objects, of: peer)
    }
  }

  private mutating func compare(_ theirs: AppliedObjects, of peer: PeerID) {
    let place = theirs.place
    guard place.index > 0 else { return }
    if let own = comparison.objects(at: place.index) {
      guard own == theirs else { return noteDifference(of: peer, at: place.index) }
      comparison.agreeing[peer] = place.index
      comparison.differing[peer] = nil
    } else if place.index > position.index {
      // Terms never fall along one log.
      guard place.term >= position.term else { return noteDifference(of: peer, at: position.index) }
      if comparison.pending[peer] == nil { comparison.pending[peer] = theirs }
    } else if place.term > position.term || raft.term(at: place.index) ?? place.term != place.term {
      noteDifference(of: peer, at: place.index)
    }
  }

  private mutating func noteDifference(of peer: PeerID, at index: Index) {
    guard comparison.differing[peer] == nil else { return }
    comparison.differing[peer] = index
    // Only those that agree from now on can outvote it: others may have lost their disk since.
    comparison.agreeing = [:]
    // What it has applied may be in no other log.
    peers.committed = appliedObjects.place
    peers.due.insert(peer)
    effects.newDifferences.append(peer)
    if raft.leader == peer { stepRaft(.forgetLeader) }
  }

  /// Tells a peer if it differs, and whether this node leads a majority that agrees with it.
  func addVerdict(on peer: PeerID, to note: inout DatastoreNote) {
    guard let index = comparison.differing[peer] else { return }
    let agreed = Quorum.committed(raft.configuration) {
      $0 == node ? position.index : comparison.agreeing[$0]
    }
    note.differingStart = comparison.starts[peer] ?? 0
    note.differsAt = index
    note.isOutvoted = isLeader && agreed >= index
  }
}
