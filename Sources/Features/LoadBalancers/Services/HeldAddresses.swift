package import Basics
import Kubernetes
import Logging
import Membership
import NodeKit
import Platform
import PodNetwork
package import Rules
package import Transport

/// The floating addresses that this machine has, and the proxy at that of the API.
package actor HeldAddresses {
  private struct HeldAddress {
    var address: FloatingAddress
    var since: Instant
    var proxy: TCPProxy?
    /// Nil for the address of the API.
    var service: ServiceAddressHold?
    /// Listens while the hold of a Service's address has lapsed.
    var claims: AddressClaims?
  }
  private var leases = AddressLeases()
  private var heldAddresses: [Host: HeldAddress] = [:]
  private var isBusy = false
  /// The addresses of Services as the file has them; nil until it was read.
  private var noted: [Host]?
  /// Whether the node is about to stop, and wants no address.
  package private(set) var isResigning = false

  private var now: Instant { MonotonicClock.now() }

  /// What a majority has confirmed.
  package struct Confirmation: Sendable {
    var grants: [AddressGrant]
    /// The address of the API, and the servers behind it, this node's first; nil on a worker.
    var api: (address: Address, servers: [Address])?
    /// The setting `api-address`. All other addresses are those of Services.
    var apiHost: Host?

    package init(_ grants: [AddressGrant], api: (Address, [Address])? = nil, apiHost: Host? = nil) {
      self.grants = grants
      self.api = api
      self.apiHost = apiHost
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
    await adopt(context)
    let lost = leases.renew(confirmed.grants, ended: ended, api: confirmed.apiHost, at: now)
    let foreign = Set(heldAddresses.keys).subtracting(confirmed.grants.map(\.address))
    for host in foreign.union(lost) { await drop(host, context) }
    defer { note(context) }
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
    _ host: Host, _ confirmed: Confirmation, askedAt start: Instant, _ context: NodeContext
  ) async throws {
    let isNew = heldAddresses[host] == nil
    if isNew {
      guard let link = ThisMachine.link(of: host) else { throw Failure("it is not on that link") }
      var entry = HeldAddress(address: FloatingAddress(host, on: link), since: now)
      if let api = confirmed.api?.address, api.host == host {
        entry.proxy = try await context.floatingProxy(at: api)
      }
      heldAddresses[host] = entry
      context.logger.info("this node takes the address \(host)")
    }
    guard var entry = heldAddresses[host] else { return }
    let isOfService = host != confirmed.apiHost && entry.proxy == nil
    entry.service = isOfService ? ServiceAddressHold(at: now) : nil
    entry.service?.confirm(at: now)
    entry.claims = nil
    heldAddresses[host] = entry
    // A new proxy has checked no server yet, and that of the former holder may be unready.
    let servers = confirmed.api?.servers.prefix(isNew ? 1 : .max) ?? []
    entry.proxy?.setBackends(servers.map { HostPort($0) })
    let isSet = try entry.address.hold {
      let lease = AddressLeases.lifetime(askedAt: start, now: now)
      return lease.map { .seconds(isOfService ? ServiceAddressHold.lifetime : $0) }
    }
    if isSet, AddressLeases.announces(atAge: now - entry.since) { entry.address.announce() }
  }

  private func drop(_ host: Host, _ context: NodeContext) async {
    guard let entry = heldAddresses.removeValue(forKey: host) else { return }
    await entry.proxy?.dismissClients()
    entry.address.remove()
    await entry.proxy?.shutdown()
    context.logger.info("this node has given up the address \(host)")
  }

  // MARK: Without the leader

  /// Keeps the addresses of Services that the leader does not renew, unless they have a successor.
  /// - Parameter granted: returns what a majority grants this node; nil if none answers.
  package func keepServiceAddresses(_ context: NodeContext, granted: @Sendable () async -> [Host]?)
    async
  {
    await adopt(context)
    let lapsed = heldAddresses.filter { $0.value.service?.hasLapsed(at: now) == true }
    guard !lapsed.isEmpty else { return }
    for (host, entry) in lapsed where entry.claims == nil {
      do { heldAddresses[host]?.claims = try AddressClaims(of: entry.address) } catch {
        context.logger.debug("only the log can tell of a successor: \(error)")
      }
    }
    let granted = await granted()
    for (host, before) in lapsed {
      // A renewal may have come meanwhile, with a later answer.
      guard let entry = heldAddresses[host], var hold = entry.service,
        hold.confirmed == before.service?.confirmed
      else { continue }
      let isClaimed = entry.claims?.take() ?? false
      guard hold.extend(isGranted: granted?.contains(host), isClaimed: isClaimed, at: now) else {
        await drop(host, context)
        continue
      }
      heldAddresses[host]?.service = hold
      do { _ = try entry.address.hold { .seconds(ServiceAddressHold.lifetime) } } catch {
        context.logger.warning("\(error)")
        await drop(host, context)
      }
    }
    note(context)
  }

  private static func file(_ context: NodeContext) -> String {
    context.directory.components + "/addresses"
  }

  /// Takes over the addresses of Services that the agent before this one has left in the kernel.
  private func adopt(_ context: NodeContext) async {
    guard noted == nil else { return }
    var text = ""
    do { text = try PathReader.text(of: Self.file(context)) ?? "" } catch {
      context.logger.warning("Services keep their addresses only if a majority grants it: \(error)")
    }
    let hosts = text.split(whereSeparator: \.isNewline).compactMap { AddressPool.host(String($0)) }
    var found: [FloatingAddress] = []
    for host in hosts {
      guard let link = ThisMachine.link(of: host) else { continue }
      let address = FloatingAddress(host, on: link)
      do {
        if try await address.isSet() { found.append(address) }
      } catch {
        context.logger.warning("the address \(host) is kept only if a majority grants it: \(error)")
      }
    }
    guard noted == nil else { return }
    noted = hosts
    for address in found where heldAddresses[address.host] == nil {
      heldAddresses[address.host] = HeldAddress(
        address: address, since: now, service: .init(at: now))
    }
  }

  /// Writes the addresses of Services down for the next agent.
  private func note(_ context: NodeContext) {
    let hosts = heldAddresses.filter { $0.value.service != nil }.keys.sorted()
    guard let noted, hosts != noted else { return }
    self.noted = hosts
    let text = hosts.map { "\($0)\n" }.joined()
    do { try context.directory.write(Array(text.utf8), to: Self.file(context)) } catch {
      context.logger.warning("a restart may interrupt the addresses of Services: \(error)")
    }
  }

  // MARK: The end

  /// Has the leader move the addresses, before this node stops.
  package func resign() async {
    guard !isResigning else { return }
    isResigning = true
    let deadline = Deadline(after: .seconds(3))
    let hadAny = !heldAddresses.isEmpty
    while !heldAddresses.isEmpty || hadAny && isBusy, !deadline.hasPassed, !Task.isCancelled {
      try? await Task.sleep(for: .milliseconds(20))
    }
    // If this node leads, it has to tell the successor.
    if hadAny { try? await Task.sleep(for: AddressPlacement.interval * 2) }
  }

  /// Forgets everything, when the node has stopped or changes its cluster.
  /// - Parameter keepsServices: whether the kernel keeps their addresses for the next start.
  package func clear(keepsServices: Bool) async {
    while isBusy, !Task.isCancelled { try? await Task.sleep(for: .milliseconds(20)) }
    let old = heldAddresses.values
    leases = AddressLeases()
    heldAddresses = [:]
    isResigning = false
    noted = nil
    for entry in old where !keepsServices || entry.service == nil {
      entry.address.remove()
      await entry.proxy?.shutdown()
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
