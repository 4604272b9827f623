// The invariants that are checked after every step, by name.

/// An invariant of the simulated world.
package enum Invariant: String, Sendable, CaseIterable {
  case electionSafety = "at most one leader per term"
  case leaderCompleteness = "a leader has everything committed before its term"
  case logMatching = "entries of equal index and term are equal, and so are all entries before them"
  case oneHistory = "all nodes apply the same events in the same order"
  case durableCommit = "a committed entry is durable on a quorum"
  case abstainersExcluded = "a node that abstains does not count for a commit"
  case durablePromise = "votes and acknowledgements are durable before they are sent"
  case ownTerm = "a leader counts acknowledgements for entries of its own term only"
  case appliedDurable = "an entry is durable on a node before the node applies it"
  case progress = "a member's match index never falls, and entries up to it are not sent again"
  case activeQuorum = "a leader without contact to a majority steps down"
  case boundedTail = "a leader's unapplied tail is limited"
  case readyCandidate = "no node campaigns with a committed configuration change unapplied"
  case oneVote = "a node votes once per term"
  case monotonicIndexes = "term, commit index and applied index never fall"
  case oneChange = "at most one configuration change is unapplied in a leader's log"
  case configuration = "the configuration matches the events"
  case equalStates = "nodes that applied the same events have equal states"
  case tokenUses = "a token is redeemed no more often than it allows"
  case exactlyOnce = "a command is carried out once"
  case matchingAnswer = "an answer belongs to its request"
  case oneAnswer = "a caller is answered exactly once, by its deadline"
  case linearizable = "reads and refusals include all that was acknowledged before their request"
  case readableLog = "every log can be read and folded"
  case codec = "a frame is decoded as it was sent"
  case noHalt = "no replica halts"
  case noSpin = "a node is idle until its deadline"
  case liveness = "a healed cluster recovers"
  case leaderRecovery = "a leader does not stay suspected"
  case contactRecovery = "a node in contact does not stay suspected"
  case healthAgreement = "recorded and observed health soon agree"
  case objects = "no acknowledged write is lost, and all members serve the same objects"
  case availability = "if the status says that a node may be lost, both groups can do without it"
  case tolerance = "once faults stand still, the nodes that the status can lose may be killed"
  case election = "however slow the disks are, a restart ends in leaders that stay"
  case fitVoters = "a vote belongs to a fit member, and none moves if all are slow"
  case preview = "an act has the result that its preview showed"
  case switchOff = "a node that may be switched off is not needed for a write"
  case advice = "the printed advice ends in a write, and loses only what it names"
  case honestPast = "the past never looks better than it was"
  case ownerHears = "the owner hears of each fault that lasts, and of its end"
  case expectation = "the expectations of a scenario hold"
}

/// A broken invariant.
package struct Violation: Error, Sendable, Equatable, CustomStringConvertible {
  /// The invariant that was broken.
  package var invariant: Invariant
  /// Which node broke it, and how.
  package var detail: String

  package init(_ invariant: Invariant, _ detail: String) {
    self.invariant = invariant
    self.detail = detail
  }

  /// The invariant and the details, on one line.
  package var description: String { "\(invariant.rawValue): \(detail)" }
}
