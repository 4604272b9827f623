import Basics

/// Says when an order may be sent. The limits stay below those that Let's Encrypt publishes: 5
/// failed validations of a name in an hour, 5 certificates for the same names in a week, and 300
/// orders of an account in three hours.
struct OrderRateLimiter {
  private static let hour = Duration.seconds(3600)
  /// Each order is a process of lego.
  private static let runningLimit = 8
  private static let runningLimitOfNamespace = 4
  /// The cache shows a new Secret within this time.
  private static let shortestPause = Duration.seconds(10)

  private var failures: [String: [Timestamp]] = [:]
  private var certificates: [[String]: [Timestamp]] = [:]
  private var orders: [String: [Timestamp]] = [:]
  private var running: [OrderRecord] = []

  /// - Parameter records: all for one CA.
  init(_ records: [OrderRecord]) {
    for record in records {
      if record.term != nil { running.append(record) }
      for attempt in record.attempts where attempt.cost != .nothing {
        orders[record.namespace, default: []].append(attempt.time)
        if attempt.cost == .certificate {
          certificates[record.names, default: []].append(attempt.time)
        } else {
          for name in record.blamed.isEmpty ? record.names : record.blamed {
            failures[name, default: []].append(attempt.time)
          }
        }
      }
    }
  }

  /// Takes a place among the running orders, and returns whether there was one.
  /// - Parameter isAlone: true for DNS-01. Some providers have one record for a whole zone, or
  ///   rewrite the zone, so their orders would undo each other's challenges.
  mutating func admit(_ record: OrderRecord, isAlone: Bool) -> Bool {
    guard running.count < (isAlone ? 1 : Self.runningLimit),
      running.count(where: { $0.namespace == record.namespace }) < Self.runningLimitOfNamespace,
      running.allSatisfy({ Set($0.names).isDisjoint(with: record.names) })
    else { return false }
    running.append(record)
    return true
  }

  /// Returns the earliest time for the next attempt.
  /// - Parameter lifetime: the lifetime of the certificate that the order renews; nil for a new
  ///   one.
  func nextTime(of record: OrderRecord, circumstances: String, renewing lifetime: Duration?)
    -> Timestamp
  {
    var times = record.names.map { Self.next(after: failures[$0] ?? [], 4, in: Self.hour) }
    times.append(Self.next(after: orders[record.namespace] ?? [], 100, in: Self.hour * 3))
    times.append(Self.next(after: orders.values.flatMap(\.self), 280, in: Self.hour * 3))
    // A CA whose certificates last hours expects their renewals.
    times.append(
      Self.next(
        after: certificates[record.names] ?? [], 4,
        in: min(OrderRecord.week, lifetime ?? OrderRecord.week)))
    if let last = record.attempts.last {
      let isChanged = circumstances != record.circumstances
      times.append(
        last.time + (isChanged ? Self.shortestPause : Self.pause(after: record, lifetime)))
    }
    return times.reduce(record.retryAfter, max)
  }

  private static func pause(after record: OrderRecord, _ lifetime: Duration?) -> Duration {
    guard record.failures > 0 else { return shortestPause }
    let step = min(record.failures - 1, 10)
    // An attempt that did not reach the CA has cost nothing.
    let pause: Duration =
      record.attempts.last?.cost == .nothing
      ? min(shortestPause * (1 << step), .seconds(300))
      : min(.seconds(60 << (2 * step)), hour * 24)
    return max(shortestPause, min(pause, lifetime.map { .seconds($0.wholeSeconds / 30) } ?? pause))
  }

  /// Returns from when on fewer than `count` of the times lie within a window.
  private static func next(after times: [Timestamp], _ count: Int, in window: Duration) -> Timestamp
  {
    times.count < count ? .epoch : times.sorted(by: >)[count - 1] + window
  }
}
