package import AgentAPI
import Components
import Logging
package import Membership
import NodeOptions
import Platform
import PodNetwork
package import Proxy
package import Replication
import Transport
import WorkerProxy

/// The floating addresses that this machine has, and the proxy at that of the API.
package actor HeldAddresses {
  private struct Holding {
    var address: FloatingAddress
    var since: Duration
    var proxy: TCPProxy?
  }
  private var leases = AddressLeases()
  private var holdings: [Host: Holding] = [:]
  private var isBusy = false
  /// Whether the node is about to stop, and wants no address.
  package private(set) var isResigning = false

  private var now: Duration { .nanoseconds(MonotonicClock.now()) }

  /// What a majority has confirmed.
  package struct Confirmation: Sendable {
    var grants: [AddressGrant]
    /// The address of the API, and the servers behind it, this node's first; nil on a worker.
    var api: (address: Address, servers: [Address])?

    package init(_ grants: [AddressGrant], api: (Address, [Address])? = nil) {
      (self.grants, self.api) = (grants, api)
    }
  }

  /// Takes, keeps and gives up addresses as the log says.
  package func renew(
    ended: [UInt64], _ context: NodeContext, confirm: @Sendable () async throws -> Confirmation
  ) async throws -> RenewalAnswer {
    // An earlier answer must not be applied after a later one.
    guard !isBusy else { throw Failure("it is renewing them already", .timedOut) }
    isBusy = true
    defer { isBusy = false }
    let start = now
    let confirmed = try await confirm()
    for host in leases.renew(confirmed.grants, ended: ended, at: now) { await drop(host, context) }
    var answer = RenewalAnswer()
    answer.released = leases.released
    answer.isResigning = isResigning
    answer.isWaiting = leases.held.count < confirmed.grants.count
    for host in confirmed.grants.map(\.address) {
      do {
        if leases.held[host] != nil { try await hold(host, confirmed, askedAt: start, context) }
      } catch { answer.declined[host.description] = "\(error)" }
    }
    return answer
  }

  private func hold(
    _ host: Host, _ confirmed: Confirmation, askedAt start: Duration, _ context: NodeContext
  ) async throws {
    let isNew = holdings[host] == nil
    if isNew {
      guard let link = ThisMachine.link(of: host) else { throw Failure("it is not on that link") }
      var holding = Holding(address: FloatingAddress(host, on: link), since: now)
      if let api = confirmed.api?.address, api.host == host {
        holding.proxy = try await context.floatingProxy(at: api)
      }
      holdings[host] = holding
      context.logger.info("this node takes the address \(host)")
    }
    guard let holding = holdings[host] else { return }
    // A new proxy has checked no server yet, and that of the former holder may be unready.
    let servers = confirmed.api?.servers.prefix(isNew ? 1 : .max) ?? []
    holding.proxy?.setBackends(servers.map { HostPort($0) })
    guard try holding.address.hold(for: { AddressLeases.lifetime(askedAt: start, now: now) }) else {
      return
    }
    // Later announcements mend what a former holder may have said when its link came back.
    if case let age = (now - holding.since).components.seconds, age < 5 || age % 10 == 0 {
      holding.address.announce()
    }
  }

  private func drop(_ host: Host, _ context: NodeContext) async {
    guard let holding = holdings.removeValue(forKey: host) else { return }
    await holding.proxy?.dismissClients()
    holding.address.remove()
    await holding.proxy?.shutdown()
    context.logger.info("this node has given up the address \(host)")
  }

  /// Has the leader move the addresses, before this node stops.
  package func resign() async {
    guard !isResigning else { return }
    isResigning = true
    let deadline = Deadline(after: .seconds(3))
    let hadAny = !holdings.isEmpty
    while !holdings.isEmpty || hadAny && isBusy, !deadline.hasPassed, !Task.isCancelled {
      try? await Task.sleep(for: .milliseconds(20))
    }
    // If this node leads, it has to tell the successor.
    if hadAny { try? await Task.sleep(for: AddressPlacement.interval * 2) }
  }

  /// Forgets everything, when the node has stopped or changes its cluster.
  package func clear() async {
    while isBusy, !Task.isCancelled { try? await Task.sleep(for: .milliseconds(20)) }
    let old = holdings.values
    (leases, holdings, isResigning) = (AddressLeases(), [:], false)
    for holding in old {
      holding.address.remove()
      await holding.proxy?.shutdown()
    }
  }
}

extension NodeContext {
  /// Opens a proxy to the API servers at an address that the machine need not have yet. Returns nil
  /// if this node's own API server listens on all addresses.
  package func floatingProxy(at address: Address) async throws -> TCPProxy? {
    guard !settings.listen.isUnspecified else { return nil }
    var options = settings.proxyOptions
    options.threads = 1
    let proxy = ProxyFactory.make(
      group, logger: logger, options: options, credentials: directory.readinessCredentials(),
      renewCredentials: { [directory] in directory.readinessCredentials() })
    do { try await proxy.listen(on: HostPort(address), floats: true) } catch {
      await proxy.shutdown()
      guard (error as? TransportError)?.holder?.contains("kube-apiserver") == true else {
        throw error
      }
      return nil
    }
    return proxy
  }
}
