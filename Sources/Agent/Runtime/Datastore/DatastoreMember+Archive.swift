// What the archive of objects needs of the datastore. None of it founds one.

import Basics
package import Datastore
import DatastoreServer
import Membership
import NIOCore
import Platform

extension DatastoreMember {
  private static let absent = Failure("the datastore does not run on this node", .timedOut)

  /// Returns the applied state for any thread; nil while there is none that clients may see.
  package func snapshot() async throws -> Store? {
    try await loop.submit {
      try self.state.value.node?.withStore { $0.isLoading ? nil : try $0.snapshot() }
    }.get()
  }

  package func appliedTimes() async throws -> AppliedTimes {
    try await loop.submit { self.state.value.node?.appliedTimes ?? AppliedTimes() }.get()
  }

  /// Returns a state that has all writes which were answered before the call.
  package func confirmedSnapshot() async throws -> Store {
    let answer = loop.makePromise(of: Bool.self)
    loop.execute {
      guard let node = self.state.value.node else { return answer.fail(Self.absent) }
      node.confirm { answer.succeed($0) }
    }
    guard try await answer.futureResult.get() else {
      throw Failure("the datastore has no leader", .timedOut)
    }
    guard let store = try await snapshot() else { throw Self.absent }
    return store
  }

  /// Applies a transaction in etcd's format.
  /// - Returns: its revision; nil if one of its conditions did not hold.
  package func apply(transaction: [UInt8]) async throws -> Revision? {
    let answer = loop.makePromise(of: StoreAnswer.self)
    loop.execute {
      guard let node = self.state.value.node else { return answer.fail(Self.absent) }
      guard !node.isFull else {
        return answer.fail(Failure("the datastore is full; see: muster datastore status", .refused))
      }
      node.submit(.transaction, transaction[...]) { answer.succeed($0) }
    }
    switch try await answer.futureResult.get() {
    case .result(.operation(.transaction(let succeeded, _)), let revision):
      return succeeded ? revision : nil
    case let other: throw Failure("the datastore answers: \(other)", .timedOut)
    }
  }
}
