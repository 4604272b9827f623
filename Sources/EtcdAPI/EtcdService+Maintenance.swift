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
    case "Alarm":
      // An alarm cannot be set or removed: it tells whether the store is full right now.
      if backend.isFull {
        writer.addMessage(2) { writer in
          writer.add(1, backend.header.member)
          writer.add(2, 1 as UInt64)
        }
      }
    case "MemberList": addMembers(to: &writer)
    // The file has no gaps to close: free pages are used again.
    case "Defragment": break
    case "HashKV":
      return reads.answerHash(call, at: Revision(max(0, try StoreRequest.numbers(message).0)))
    case "MoveLeader":
      let target = UInt64(bitPattern: try StoreRequest.numbers(message).0)
      guard backend.status.leader == backend.header.member else {
        throw GRPCStatus(9, "etcdserver: not leader")
      }
      guard backend.transferLeadership(to: target) else {
        throw GRPCStatus(9, "etcdserver: bad leader transferee")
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
    writer.add(9, UInt64(status.size.used))
    writer.add(10, status.isLearner)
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
