import ControllerKit
import KubernetesObjects
import Membership
import PlainText

/// The recent orders of some names for one Secret. It is a ConfigMap in `kube-system`, so it
/// outlasts a leader, and the owner of the Ingress cannot reset it. An order is noted before it is
/// sent.
struct OrderRecord: Equatable {
  static let week: Int64 = 7 * 86_400
  /// More attempts than this matter for no limit.
  private static let attemptLimit = 60

  struct Attempt: Equatable {
    var time: Int64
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
  var retryAfter: Int64 = 0
  /// When a certificate last reached the Secret.
  var delivered: Int64?

  var name: String {
    "muster-acme-"
      + JSONValue.array(([namespace, secret, directory] + names).map(JSONValue.string)).fingerprint
  }

  var order: CertificateOrder {
    CertificateOrder(
      namespace: namespace, secret: secret, names: names, directory: directory,
      time: attempts.last?.time ?? 0)
  }

  /// It counts as a failure until its outcome is known.
  mutating func begin(at now: Int64, term: UInt64, circumstances: String) {
    attempts =
      attempts.filter { $0.cost != .nothing && $0.time > now - Self.week }.suffix(Self.attemptLimit)
      + [Attempt(time: now, cost: .failure)]
    if circumstances != self.circumstances { failures = 0 }
    self.term = term
    self.circumstances = circumstances
  }

  mutating func end(with outcome: OrderOutcome, at now: Int64) {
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
      "attempts": attempts.map { "\($0.time):\($0.cost.rawValue)" }.joined(separator: " "),
      "term": term?.description, "circumstances": circumstances, "failures": "\(failures)",
      "problem": problem,
      "blamed": blamed.joined(separator: " "), "retry-after": "\(retryAfter)",
      "delivered": delivered?.description,
    ]
    return fields.compactMapValues(\.self)
  }
}

extension OrderRecord {
  /// Leaves out the times of a clock that was far ahead, which would delay all further orders.
  init(_ data: [String: String], at now: Int64) {
    func words(_ key: String) -> [String] {
      (data[key] ?? "").split(separator: " ").map(String.init)
    }
    func number(_ key: String) -> Int64? { data[key].flatMap { UInt32($0) }.map(Int64.init) }
    self.init(
      namespace: data["namespace"] ?? "", secret: data["secret"] ?? "", names: words("names"),
      directory: data["directory"] ?? "")
    attempts = words("attempts").map { $0.split(separator: ":") }.compactMap { parts in
      guard parts.count == 2, let time = UInt32(parts[0]), time < now + 3600,
        let cost = OrderOutcome.Cost(rawValue: String(parts[1]))
      else { return nil }
      return Attempt(time: Int64(time), cost: cost)
    }
    term = data["term"].flatMap { UInt64($0) }
    circumstances = data["circumstances"] ?? ""
    failures = Int(number("failures") ?? 0)
    problem = data["problem"] ?? ""
    blamed = words("blamed")
    retryAfter = number("retry-after").flatMap { $0 <= now + Self.week ? $0 : nil } ?? 0
    delivered = number("delivered")
  }
}
