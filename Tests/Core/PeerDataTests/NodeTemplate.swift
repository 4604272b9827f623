import Raft

/// The options and the first state that `add-nodes` gives its nodes.
struct NodeTemplate {
  static let electionTicks: UInt64 = 3
  static let heartbeatTicks: UInt64 = 1

  /// Nil for nodes that start empty.
  let start: Snapshot?
  private var shared = Machine.Options(id: 0, seed: 0)

  init(_ arguments: inout ArgumentReader) throws {
    start = try arguments.option("index") { Index($0) }.map { index in
      let members = Configuration(
        voters: try arguments.list("voters") { PeerID($0) }.sorted(),
        learners: try arguments.list("learners") { PeerID($0) }.sorted())
      return Snapshot(index: index, term: 1, configuration: members)
    }
    shared.preVote = try arguments.flag("prevote")
    shared.checkQuorum = try arguments.flag("checkquorum")
    shared.stepDownOnRemoval = try arguments.flag("step-down-on-removal")
    shared.asyncStorageWrites = try arguments.flag("async-storage-writes")
    shared.validatesChanges = try !arguments.flag("disable-conf-change-validation")
    shared.maxInflightMessages = try arguments.option("inflight") { Int($0) } ?? .max
    shared.maxCommittedBytes =
      try arguments.option("max-committed-size-per-ready") { Int($0) } ?? .max
    shared.readOnly =
      try arguments.option("read-only") { ["lease-based": .leaseBased][$0] } ?? .safe
  }

  /// Returns a node's options, without the limits and extensions that the recorded nodes lack.
  func options(for id: PeerID) -> Machine.Options {
    var options = shared
    options.id = id
    options.seed = id
    options.electionTimeout = Self.electionTicks
    options.heartbeatInterval = Self.heartbeatTicks
    options.maxMessageBytes = .max
    options.maxInflightBytes = .max
    options.maxUncommittedBytes = .max
    options.forwardsProposals = true
    options.forgottenLeaderDelay = nil
    options.sendsCommitToCandidates = false
    options.persistsVoteBeforeCampaign = false
    return options
  }
}
