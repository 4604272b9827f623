// Known bugs outside the replica. The simulator must find each of them.

/// A bug planted in the layers around the replicas, to test the simulator.
package enum PlantedBug: String, Sendable, CaseIterable {
  /// The disk reports success at once and syncs later.
  case acknowledgesBeforeSync
  /// A restarted node forgets its vote.
  case forgetsVote
  /// A crash writes the hard state of the last transaction, but loses its entries.
  case tearsTransactions
  /// Jobs that wait for a full disk are dropped.
  case dropsWhenFull
  /// Votes and acknowledgements are sent before they are durable.
  case releasesEarly
  /// A restarted node treats its whole log as committed.
  case foldsUncommitted
  /// A rejected vote arrives as granted.
  case turnsVotes
  /// The network changes an entry's time.
  case altersEntries
  /// The host answers reads without confirmation.
  case answersReadsAtOnce
  /// The host reports unknown outcomes as success.
  case claimsSuccess
  /// The host uses a new command id for every attempt.
  case redrawsCommands
  /// The host loses requests and never answers.
  case losesRequests
  /// A restarted node takes its start for its last contact to a leader.
  case datesContactAtStart
}
