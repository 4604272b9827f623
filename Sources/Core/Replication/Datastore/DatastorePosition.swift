// Where the datastore stands in its log. The disk has this with the records, in one transaction.

package import Datastore
package import Raft

/// The part of the datastore's state that clients do not see.
package struct DatastorePosition: Equatable, Sendable {
  package struct Session: Hashable, Sendable {
    /// The index of the entry that opened it.
    package var id: Index
    /// The number of its last applied request.
    package var last: UInt64 = 0
  }

  /// The last applied entry.
  package var index: Index = 0
  package var term: Term = 0
  package var configuration: Configuration
  /// The index, in the log of events, of the role change that the configuration follows.
  package var rolesIndex: UInt64
  /// Whether all steps of that role change are done, and the members have recorded it.
  package var isSettled = true
  package var sessions: [PeerID: Session] = [:]
  /// What the node that stored this knew of the members' promises. Unlike the rest, it differs
  /// between nodes, and a replica's own position has none.
  package var promises: [PeerID: LogRank] = [:]

  package init(configuration: Configuration, rolesIndex: UInt64) {
    self.configuration = configuration
    self.rolesIndex = rolesIndex
  }

  /// Returns the bytes for the disk.
  package func encoded() -> [UInt8] {
    var writer = ProtobufWriter()
    writer.add(1, index)
    writer.add(2, term)
    writer.add(3, rolesIndex)
    writer.add(4, configuration.autoLeave)
    let lists = [
      configuration.voters, configuration.outgoing, configuration.learners,
      configuration.learnersNext,
    ]
    for (place, list) in lists.enumerated() {
      for id in list { writer.add(5 + UInt64(place), id) }
    }
    for node in sessions.keys.sorted() {
      guard let session = sessions[node] else { continue }
      writer.addMessage(9) {
        $0.add(1, node)
        $0.add(2, session.id)
        $0.add(3, session.last)
      }
    }
    writer.add(10, isSettled)
    writer.add(11, promises: promises)
    return writer.bytes
  }

  package init(decoding bytes: [UInt8]) throws(MalformedMessage) {
    self.init(configuration: Configuration(), rolesIndex: 0)
    isSettled = false
    var reader = ProtobufReader(bytes[...])
    while let field = try reader.next() {
      switch field.number {
      case 1: index = try field.value.number
      case 2: term = try field.value.number
      case 3: rolesIndex = try field.value.number
      case 4: configuration.autoLeave = try field.value.bool
      case 5: configuration.voters.append(try field.value.number)
      case 6: configuration.outgoing.append(try field.value.number)
      case 7: configuration.learners.append(try field.value.number)
      case 8: configuration.learnersNext.append(try field.value.number)
      case 9:
        var node = PeerID(0)
        var session = Session(id: 0)
        var reader = ProtobufReader(try field.value.bytes)
        while let field = try reader.next() {
          switch field.number {
          case 1: node = try field.value.number
          case 2: session.id = try field.value.number
          case 3: session.last = try field.value.number
          default: break
          }
        }
        sessions[node] = session
      case 10: isSettled = try field.value.bool
      case 11: try promises.add(message: try field.value.bytes)
      default: break
      }
    }
  }
}
