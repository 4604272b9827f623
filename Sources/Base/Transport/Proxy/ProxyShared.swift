// The state that the threads of one proxy share: the servers, the number of clients, the log.

import Basics
import NIOCore
import Synchronization

/// The shared state of a proxy's loops.
final class ProxyShared: Sendable {
  let options: ProxyOptions
  let table: Mutex<BackendTable>
  let meter = ProxyMeter()
  let clock: any EventLoop
  let loops = Mutex<[ProxyLoop]>([])
  private let log: @Sendable (ProxyNotice) -> Void
  /// When each rate-limited notice was last logged.
  private let lastReported = Mutex<[String: Instant]>([:])
  /// Called when a server failed a client.
  let onClientFailure = Mutex<(@Sendable (BackendTable.ID) -> Void)?>(nil)

  init(
    options: ProxyOptions, seed: UInt64, clock: any EventLoop,
    log: @escaping @Sendable (ProxyNotice) -> Void
  ) {
    self.options = options
    self.clock = clock
    self.log = log
    table = Mutex(BackendTable(seed: seed, prefersChecked: options.check == .readyz))
  }

  /// The time of the event loop's clock.
  var now: Instant { Instant(nanoseconds: clock.now.uptimeNanoseconds) }

  func report(_ notice: ProxyNotice) { log(notice) }

  /// Logs a notice at most once a minute for each key.
  func reportOncePerMinute(_ notice: ProxyNotice, as key: String) {
    let now = now
    let isDue = lastReported.withLock { said in
      if let last = said[key], now < last + .seconds(60) { return false }
      said[key] = now
      return true
    }
    if isDue { log(notice) }
  }

  func failed(_ id: BackendTable.ID, why: String, byCheck: Bool) {
    let now = now
    let (name, hasChanged, isLast) = table.withLock { table in
      let hasChanged = table.failed(id, why: why, byCheck: byCheck, at: now)
      return (table[id]?.name, hasChanged, !table.hasHealthyBackend(except: []))
    }
    guard hasChanged, let name else { return }
    log(.down(name, why: why))
    if isLast { reportOncePerMinute(.allDown, as: "allDown") }
    if !byCheck { onClientFailure.withLock { $0 }?(id) }
  }

  func answered(_ id: BackendTable.ID, byCheck: Bool) {
    let now = now
    let name = table.withLock { table in
      table.answered(id, byCheck: byCheck, at: now) ? table[id]?.name : nil
    }
    if let name { log(.up(name)) }
  }

  /// Reserves room for one more client; returns false at the limit.
  func reserve() -> Bool {
    let before = meter.open.wrappingAdd(1, ordering: .relaxed).oldValue
    if before < options.maxConnections { return true }
    meter.open.wrappingSubtract(1, ordering: .relaxed)
    return false
  }

  func unreserve() { meter.open.wrappingSubtract(1, ordering: .relaxed) }
}

/// The proxy's counters, which several threads update.
final class ProxyMeter: Sendable {
  let accepted = Atomic<UInt64>(0)
  let connected = Atomic<UInt64>(0)
  let failures = Atomic<UInt64>(0)
  let allServersFailed = Atomic<UInt64>(0)
  let withoutBackend = Atomic<UInt64>(0)
  let bytesToBackends = Atomic<UInt64>(0)
  let bytesToClients = Atomic<UInt64>(0)
  let open = Atomic<Int>(0)

  var counters: ProxyCounters {
    var out = ProxyCounters()
    out.accepted = accepted.load(ordering: .relaxed)
    out.connected = connected.load(ordering: .relaxed)
    out.failures = failures.load(ordering: .relaxed)
    out.allServersFailed = allServersFailed.load(ordering: .relaxed)
    out.withoutBackend = withoutBackend.load(ordering: .relaxed)
    out.bytesToBackends = bytesToBackends.load(ordering: .relaxed)
    out.bytesToClients = bytesToClients.load(ordering: .relaxed)
    out.open = open.load(ordering: .relaxed)
    return out
  }
}

extension Atomic where Value == UInt64 {
  func increment(_ number: UInt64 = 1) { wrappingAdd(number, ordering: .relaxed) }
}
