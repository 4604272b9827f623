// etcd's API, version 3: members and maintenance. Members change with muster's commands only.

import Datastore

extension EtcdService {
  func answerMaintenance(
    _ call: GRPCCall, _ method: Substring, _ message: ArraySlice<UInt8>
  ) throws {
    var writer = ProtobufWriter()
    writer.add(backend.header)
    switch method {
    case "Status": addStatus(to: &writer)
    case "Alarm": try addAlarms(message, to: &writer)
    case "MemberList": addMembers(to: &writer)
    case "Defragment":
      return backend.shrink { [answer = writer.bytes] failure in
        if let failure { call.finish(GRPCStatus(9, failure)) } else { call.reply(answer) }
      }
    case "HashKV":
      return reads.answerHash(call, at: Revision(max(0, try StoreRequest.numbers(message).0)))
    case "MoveLeader":
      let target = UInt64(bitPattern: try StoreRequest.numbers(message).0)
      guard backend.status.leader == backend.header.member else {
        throw GRPCStatus(9, "etcdserver: not leader")
      }
      // The membership's leader would take the leadership back at once.
      guard target == backend.header.member else {
        throw Self.unimplemented(
          "move-leader: the cluster's leader leads it. To move both away from a node, use: "
            + "muster maintenance enter NODE")
      }
    case "MemberAdd", "MemberRemove", "MemberUpdate", "MemberPromote":
      throw Self.unimplemented(
        "changes of its members: they follow the cluster. Use: muster join, muster remove-node")
    case "Snapshot":
      throw Self.unimplemented("etcd's snapshots. Use: muster datastore export")
    default: throw Self.unimplemented(call.method)
    }
    call.reply(writer.bytes)
  }

  private func addStatus(to writer: inout ProtobufWriter) {
    let status = backend.status
    writer.add(2, Self.version)
    writer.add(3, UInt64(status.size.file))
    writer.add(4, status.leader)
    writer.add(5, status.index)
    writer.add(6, backend.header.term)
    writer.add(7, status.appliedIndex)
    if status.leader == 0 { writer.add(8, "etcdserver: no leader") }
    if backend.isFull { writer.add(8, "memberID:\(backend.header.member) alarm:NOSPACE ") }
    writer.add(9, UInt64(status.size.used))
    writer.add(10, status.isLearner)
    writer.add(12, UInt64(status.sizeLimit))
  }

  /// The only alarm is NOSPACE. It is not stored: it tells whether the store is full right now.
  private func addAlarms(_ message: ArraySlice<UInt8>, to writer: inout ProtobufWriter) throws {
    let get: Int64 = 0
    let deactivate: Int64 = 2
    let action = try StoreRequest.numbers(message).0
    guard action == get || action == deactivate else {
      throw Self.unimplemented("raising an alarm: it has NOSPACE exactly while it is full")
    }
    guard backend.isFull else { return }
    guard action == get else { throw GRPCStatus(9, whyFull) }
    writer.addMessage(2) { writer in
      writer.add(1, backend.header.member)
      writer.add(2, 1 as UInt64)
    }
  }

  private var whyFull: String {
    let status = backend.status
    let cause =
      status.size.used > status.sizeLimit
      ? "the datastore has \(status.size.used >> 20) MiB, and its limit is "
        + "\(status.sizeLimit >> 20) MiB. Delete objects and compact, or raise the limit: muster "
        + "set datastore-limit=SIZE"
      : "this node's disk is full. Make room there"
    return "the alarm NOSPACE ends by itself once there is space, but \(cause)"
  }

  private func addMembers(to writer: inout ProtobufWriter) {
    for member in backend.members {
      writer.addMessage(2) { writer in
        writer.add(1, member.id)
        writer.add(2, member.name)
        writer.add(3, member.peerURL)
        if let url = member.clientURL { writer.add(4, url) }
        writer.add(5, member.isLearner)
      }
    }
  }
}
