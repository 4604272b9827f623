// Refuses members whose release precedes `OldestPeer`, and tells the operator about them.

import Basics
import Logging
import Membership
package import NodeKit
import Projections
import Synchronization

extension AppliedState {
  /// Refuses the call of a worker until the log has a current release for it.
  package func requireCurrentRelease(of worker: MemberDirectory.Entry) throws(APIError) {
    guard withDirectory({ $0.isOutdated(worker.id) }) else { return }
    noteOutdated(worker)
    // A worker that was upgraded a moment ago is about to report that, and has to ask again.
    throw APIError(
      "\(OldestPeer.problem(with: worker.name)). First \(OldestPeer.advice)", code: .version,
      .timedOut)
  }

  /// Records that a member was refused, and logs that once.
  func noteOutdated(_ member: MemberDirectory.Entry) {
    guard outdatedPeers.withLock({ $0.insert(member.id).inserted }) else { return }
    context.logger.warning("\(OldestPeer.problem(with: member.name)). First \(OldestPeer.advice)")
  }

  /// The alerts about refused members. Each ends once the log has another release for its member.
  var outdatedAlerts: [Alert] {
    let refused = outdatedPeers.withLock { $0.sorted() }
    return withDirectory { directory in
      refused.filter(directory.isOutdated).map { node in
        let name = directory.name(of: node)
        return Alert(
          ConditionID(kind: Alert.outdatedNode), of: name, node: node.description,
          text: OldestPeer.problem(with: name), fix: OldestPeer.advice)
      }
    }
  }
}
