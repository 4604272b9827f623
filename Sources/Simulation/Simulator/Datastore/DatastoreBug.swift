// Bugs that the simulated datastore must find.

import Datastore
import Membership
import Raft
import Replication

/// A bug planted around the datastore's replicas, to test the simulator.
package enum DatastoreBug: String, CaseIterable, Sendable {
  /// Forwarded requests get the numbers that are due, so none is recognized when it is sent again.
  case renumbersRequests
  /// Reads are answered without asking the leader.
  case doesNotConfirmReads
  /// A restart forgets which requests of each session were applied.
  case forgetsSessions
  /// Entries are acknowledged before they are on the disk.
  case acknowledgesBeforeWriting
  /// Entries are written without the commit index.
  case forgetsCommitIndex
  /// A node that returned with an empty disk forgets at its next start that it abstains, and no
  /// member reminds it.
  case forgetsDoubt
  /// Members remember nothing of one another, so an old copy or a short log goes unnoticed.
  case forgetsPromises
  /// Members remember nothing of a node whose log was cut short.
  case trustsShortLog
  /// Members do not compare their objects.
  case comparesNothing
  /// A full disk ends the datastore until the agent starts again.
  case endsOnFullDisk
  /// The membership does not learn that the datastore's disk is full.
  case hidesFullDisk
  /// A recovery does not ask the other survivors which objects they have.
  case recoversOnAnyNode
  /// After a recovery or a restore, the datastore goes on at the revision that it has.
  case reusesRevisions
  /// The membership does not learn that the datastore's syncs hang.
  case overlooksHangingSyncs
  /// `muster recover` does not ask the nodes about their datastores.
  case advisesWithoutDatastore
  /// A candidate of the membership gives up after two timeouts, however slow the disks are.
  case givesUpSlowElections
  /// `maintenance enter` judges by suspicions alone whether a node may be switched off.
  case switchesOffByLog
  /// The leader takes every standby's datastore for fit.
  case overlooksUnfitStandbys
}

extension World {
  /// Returns what a planted bug leaves of an input of the membership.
  func altered(_ input: ReplicaInput, at running: SimulatedNode.RunningAgent) -> ReplicaInput {
    guard options.datastoreBug == .overlooksUnfitStandbys, running.replica.isLeader,
      case .frame(let peer, .observed(var report, let clock)) = input,
      !running.replica.cluster.voters.contains(peer)
    else { return input }
    for position in report.indices { report[position].unhealthyReason = nil }
    return .frame(from: peer, .observed(report, clock: clock))
  }
}

extension DatastoreWorld {
  /// Returns what a planted bug leaves of a note.
  func altered(_ note: DatastoreNote, for place: Int) -> DatastoreNote {
    var note = note
    let forgets =
      bug == .forgetsPromises || bug == .forgetsDoubt
      || bug == .trustsShortLog && nodes[place].hasShortLog
    if forgets {
      note.promises = [:]
      note.applied.place.term = 0
    }
    if forgets || bug == .comparesNothing { note.applied.place.index = 0 }
    return note
  }

  /// Returns a message whose requests have the numbers that the receiver expects.
  func renumbered(_ message: Message, at place: Int) -> Message {
    guard case .propose(let entries) = message.body,
      let sessions = nodes[place].replica?.position.sessions
    else { return message }
    var message = message
    message.body = .propose(
      entries.map { entry in
        var entry = entry
        entry.payload = (try? Self.renumbered(entry.payload, sessions)) ?? entry.payload
        return entry
      })
    return message
  }

  private static func renumbered(
    _ payload: [UInt8], _ sessions: [PeerID: DatastorePosition.Session]
  ) throws -> [UInt8] {
    var reader = ProtobufReader(payload[...])
    guard let requests = try reader.next(), requests.number == 2 else { return payload }
    var writer = ProtobufWriter()
    try writer.addMessage(2) { writer in
      var reader = ProtobufReader(try requests.value.bytes)
      var node: PeerID = 0
      while let field = try reader.next() {
        switch (field.number, field.value) {
        case (3, _): writer.add(3, (sessions[node]?.last ?? 0) + 1)
        case (_, .number(let number)):
          if field.number == 1 { node = number }
          writer.add(field.number, number)
        case (_, .bytes(let bytes)): writer.addMessage(field.number, encoded: bytes)
        }
      }
    }
    return writer.bytes
  }
}
