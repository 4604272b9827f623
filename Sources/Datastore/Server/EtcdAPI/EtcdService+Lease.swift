// etcd's API, version 3: leases.

import Datastore

extension EtcdService {
  /// The bounds of a lease's time, in seconds.
  private static let leaseSeconds = 2...9_000_000_000 as ClosedRange<Int64>

  func answerLease(
    _ call: GRPCCall, _ method: Substring, _ message: ArraySlice<UInt8>
  ) throws {
    switch method {
    case "LeaseGrant":
      let (seconds, id) = try StoreRequest.numbers(message)
      if seconds > Self.leaseSeconds.upperBound { throw GRPCStatus.leaseTooLong }
      var request = ProtobufWriter()
      request.add(1, max(seconds, Self.leaseSeconds.lowerBound))
      request.add(2, id == 0 ? backend.newLeaseID() : id)
      try submit(call, .grantLease, request.bytes[...])
    case "LeaseRevoke": try submit(call, .revokeLease, message)
    case "LeaseTimeToLive":
      let (id, wantsKeys) = try StoreRequest.numbers(message)
      backend.confirm { [self] isCurrent in
        guard isCurrent else { return call.finish(unconfirmed) }
        answerTimeToLive(call, id, wantsKeys: wantsKeys != 0)
      }
    case "LeaseLeases":
      backend.confirm { [self] isCurrent in
        guard isCurrent else { return call.finish(unconfirmed) }
        var writer = ProtobufWriter()
        writer.add(backend.header)
        // The leases are in memory, and `withStore` throws only what its body throws.
        let ids = (try? backend.withStore { $0.leases.keys.sorted() }) ?? []
        for id in ids { writer.addMessage(2) { $0.add(1, id) } }
        call.reply(writer.bytes)
      }
    default: throw Self.unimplemented(call.method)
    }
  }

  private func answerTimeToLive(_ call: GRPCCall, _ id: LeaseID, wantsKeys: Bool) {
    do {
      var writer = ProtobufWriter()
      writer.add(backend.header)
      writer.add(2, id)
      writer.add(3, backend.remainingSeconds(of: id) ?? -1)
      try backend.withStore { store in
        guard let lease = store.leases[id] else { return }
        writer.add(4, lease.terms.seconds)
        guard wantsKeys else { return }
        for key in try store.keys(of: lease) { writer.add(5, key.span) }
      }
      call.reply(writer.bytes)
    } catch {
      fail(call, error)
    }
  }

  /// Renews a lease with each message of the call.
  func beginKeepAlive(_ call: GRPCCall) {
    call.onMessage = { [self, weak call] message in
      guard let call else { return }
      call.willAnswer()
      backend.submit(.renewLease, message) { [self] answer in
        guard call.isOpen else { return }
        var writer = ProtobufWriter()
        writer.add(backend.header)
        switch answer {
        case .result(.lease(let id, let seconds), _):
          writer.add(2, id)
          writer.add(3, seconds)
        case .result:
          // A lease that does not exist has no time left.
          writer.add(2, (try? StoreRequest.numbers(message).0) ?? 0)
        case .timedOut: return call.finish(.timedOut)
        case .tooMany: return call.finish(.tooManyRequests)
        case .malformed(let reason): return call.finish(GRPCStatus(3, reason))
        }
        call.answer(writer.bytes)
      }
    }
  }
}
