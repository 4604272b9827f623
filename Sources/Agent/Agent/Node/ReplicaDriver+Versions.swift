// A leader of an older version never answers a request that it does not know, and drops the fields
// that it does not know. So the node that is asked looks at the versions itself.

import Membership
import Replication
import Schema

extension ReplicaDriver {
  /// Returns the refusal of a request that a control-plane node is too old for; nil if none is.
  func outdated(_ request: Request) async -> Refusal? {
    await withReplica { replica in
      do throws(Refusal) {
        _ = try replica.cluster.decide(
          request, fingerprint: request.command.fingerprint, at: replica.time,
          observation: replica.estimatedObservation)
      } catch {
        if case .versionTooOld = error { return error }
      }
      return nil
    }
  }
}
