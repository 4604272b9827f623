import Basics
import Membership

/// The recent orders of some names for one Secret. It is a ConfigMap in `kube-system`, so it
/// outlasts a leader, and the owner of the Ingress cannot reset it. An order is noted before it is
/// sent.
struct OrderRecord: Equatable {
  static let week = Duration.seconds(7 * 86_400)
  /// More attempts than this matter for no limit.
  private static let attemptLimit = 60

  struct Attempt: Equatable {
    var time: Timestamp
    var cost: OrderOutcome.Cost
  }

  let namespace: String
  let secret: String
  let names: [String]
  let directory: String
  var attempts: [Attempt] = []
  /// The term of the leader that runs the last attempt; nil once that has ended.
  var term: UInt64?
  /// Stands for all that an operator may have changed since the last attempt.
  var circumstances = ""
  /// The failures since the last success, and what is known of the last one.
  var failures = 0
  var problem = ""
  var blamed: [String] = []
  var retryAfter = Timestamp.epoch
  /// When a certificate last reached the Secret.
  var delivered: Timestamp?

  var name: String {
    "muster-acme-"
      + JSONValue.array(([namespace, secret, directory] + names).map(JSONValue.string)).fingerprint
  }

  var order: CertificateOrder {
    CertificateOrder(
      namespace: namespace, secret: secret, names: names, directory: directory,
      time: attempts.last?.time ?? .epoch)
  }

  /// It counts as a failure until its outcome is known.
  mutating func begin(at now: Timestamp, term: UInt64, circumstances: String) {
    attempts =
      attempts.filter { $0.cost != .nothing && $0.time > now - Self.week }.suffix(Self.attemptLimit)
      + [Attempt(time: now, cost: .failure)]
    if circumstances != self.circumstances { failures = 0 }
    self.term = term
    self.circumstances = circumstances
  }

  mutating func end(with outcome: OrderOutcome, at now: Timestamp) {
    attempts = attempts.dropLast() + [Attempt(time: now, cost: outcome.cost)]
    term = nil
    failures = outcome.problem.isEmpty ? 0 : failures + 1
    problem = escapedForDisplay(outcome.problem, upTo: 500)
    blamed = outcome.blamed
    retryAfter = min(outcome.retryAfter, now + Self.week)
    if outcome.problem.isEmpty { delivered = now }
  }

  var data: [String: String] {
    let fields: [String: String?] = [
      "namespace": namespace, "secret": secret, "names": names.joined(separator: " "),
      "directory": directory,
      "attempts": attempts.map { "\($0.time.seconds):\($0.cost.rawValue)" }.joined(separator: " "),
      "term": term?.description, "circumstances": circumstances, "failures": "\(failures)",
      "problem": problem,
      "blamed": blamed.joined(separator: " "), "retry-after": "\(retryAfter.seconds)",
      "delivered": delivered?.seconds.description,
    ]
    return fields.compactMapValues(\.self)
  }
}

extension OrderRecord {
  /// Leaves out the times of a clock that was far ahead, which would delay all further orders.
  init(_ data: [String: String], at now: Timestamp) {
    func words(_ key: String) -> [String] {
      (data[key] ?? "").split(separator: " ").map(String.init)
    }
    func timestamp(_ seconds: String?) -> Timestamp? {
      seconds.flatMap { UInt32($0) }.map { Timestamp(seconds: Int64($0)) }
    }
    self.init(
      namespace: data["namespace"] ?? "", secret: data["secret"] ?? "", names: words("names"),
      directory: data["directory"] ?? "")
    attempts = words("attempts").map { $0.split(separator: ":") }.compactMap { parts in
      guard parts.count == 2, let time = timestamp(String(parts[0])), time < now + .seconds(3600),
        let cost = OrderOutcome.Cost(rawValue: String(parts[1]))
      else { return nil }
      return Attempt(time: time, cost: cost)
    }
    term = data["term"].flatMap { UInt64($0) }
    circumstances = data["circumstances"] ?? ""
    failures = Int(data["failures"].flatMap { UInt32($0) } ?? 0)
    problem = data["problem"] ?? ""
    blamed = words("blamed")
    retryAfter =
      timestamp(data["retry-after"]).flatMap { $0 <= now + Self.week ? $0 : nil } ?? .epoch
    delivered = timestamp(data["delivered"])
  }
}
