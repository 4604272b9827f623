// Keeps incarnations apart, and lets the survivors of a recovery follow it.
//
// No link opens between nodes of different incarnations. The refusal tells the older node what it
// is now. A member archives its log and its datastore, which may have what the recovery gave up,
// and fetches both again. Any other node stops, as after a removal.

import Basics
package import Membership
import NodeKit
import Platform
import Replication
import Transport

extension AppliedState {
  /// The newest recovery that this node knows, although its log may not have it yet.
  package var recovery: RecoveryMark? {
    [directory.recovery, context.file.recovery].compactMap(\.self)
      .max { $0.incarnation < $1.incarnation }
  }

  /// Returns the refusal for a peer from before the newest recovery; nil for other peers.
  func fence(key bytes: [UInt8], greeting: [UInt8]) -> PeerAdmission? {
    let directory = directory
    guard let recovery, let key = Digest(bytes: bytes), let hello = try? Hello(decoding: greeting),
      hello.cluster == directory.cluster, hello.incarnation < recovery.incarnation
    else { return nil }
    func refuse(_ reply: (some Encodable)?) -> PeerAdmission {
      .refuse(
        reply: reply.flatMap { try? JSON.encode($0) } ?? [0],
        reason: "it is of incarnation \(hello.incarnation), before a recovery")
    }
    // Until the log here has the recovery, it is unknown who survived it.
    guard directory.recovery == recovery else { return refuse(RecoveryMark?.none) }
    func turnAway(_ departure: NodeFile.DepartureRecord) -> PeerAdmission {
      var departure = departure
      if let own = context.file.ownRecovery, own.index == departure.index, departure.isByRecovery {
        departure.keptRevision = own.revision
      }
      return refuse(departure)
    }
    if let departed = directory.departed(key) { return turnAway(.init(departed)) }
    let member = directory.member(key)
    if member?.role == .controlPlane { return refuse(recovery) }
    if let since = member?.since, since > recovery.index {
      return refuse(DemotionNotice(workerSince: since))
    }
    // It joined, or was promoted, by an event that is lost.
    return turnAway(.init(lostIn: recovery))
  }
}
