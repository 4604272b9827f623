// The datastore knows neither when a change happened nor who made it. So the node that archives it
// asks all control-plane nodes: each knows when it applied the revision, and which requests its own
// API server was serving then. They answer with ages, so their clocks need not agree.

package import Basics
package import Datastore
import Membership

/// A change that the nodes are asked about.
package struct AuthorQuery: Codable, Sendable {
  package var revision: Revision
  /// Empty if only the time is wanted.
  package var key: String
  package var action: ObjectChange.Action

  /// The largest request, in bytes.
  package static let sizeLimit: Int = 8 << 20
}

/// What one node knows about a change.
package struct AuthorEvidence: Codable, Equatable, Sendable {
  /// The microseconds since it applied the change; nil if it did not see that happen.
  package var age: Int64?
  /// The users whose requests could have made it.
  package var users: [String] = []

  package init(age: Int64?, users: [String] = []) {
    self.age = age
    self.users = users
  }
}

/// One node's answers, in the order of the inquiries.
package struct NodeEvidence: Sendable {
  /// Nil if it was expected to answer, and has not.
  package var testimonies: [AuthorEvidence]?
  /// When they arrived.
  package var time: Timestamp

  package init(_ testimonies: [AuthorEvidence]?, at time: Timestamp) {
    self.testimonies = testimonies
    self.time = time
  }
}

extension ChangeBatch {
  /// One for each change, and one for the last revision. Nobody is asked about the thousands of
  /// keys that a single request may delete.
  package var inquiries: [AuthorQuery] {
    changes.prefix(Self.inquiryLimit).map {
      AuthorQuery(revision: $0.revision, key: $0.key.text, action: $0.action)
    } + [AuthorQuery(revision: through, key: "", action: .status)]
  }

  private static let inquiryLimit = 5000

  /// Returns the block that follows `head`. A change happened when the first node applied it: the
  /// others may have been catching up.
  package func block(after head: Extent, by nodes: [NodeEvidence], at now: Timestamp) -> Block {
    let count = min(changes.count, Self.inquiryLimit)
    let answering = nodes.filter { $0.testimonies?.count == count + 1 }
    func time(_ place: Int) -> Int64? {
      answering.compactMap { node in
        node.testimonies?[place].age.map { node.time.milliseconds - max(0, $0) / 1000 }
      }.min()
    }
    // The clock may have been set back.
    let start = min(head.until, now.milliseconds)
    var last = start
    var stamped = changes
    for place in stamped.indices {
      let seen = time(min(place, count))
      last = max(last, seen ?? last)
      stamped[place].time = Timestamp(milliseconds: last)
      stamped[place].isTimeExact = seen != nil
      let users = Set(answering.flatMap { $0.testimonies?[min(place, count)].users ?? [] })
      // A node that is silent may know of another request.
      if users.count == 1, answering.count == nodes.count {
        stamped[place].author = users.first
      }
    }
    var extent = head.next(through: through, at: max(last, time(count) ?? last))
    extent.from = start
    return Block(extent, stamped)
  }
}
