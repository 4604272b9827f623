// The row of an incident, for people and for programs.

package import Basics
import Membership

extension Incident {
  /// The worst that it meant for the cluster.
  package var impact: String {
    let losses = losses
    guard let worst = losses.first else { return causes[0].impact }
    let parts = losses.filter { $0.kind == worst.kind }
    guard parts.allSatisfy({ $0.to != nil }) else { return worst.kind.rawValue }
    let length = parts.reduce(Duration.zero) { $0 + (($1.to ?? $1.from) - $1.from) }
    if let ended, worst.isExact, ended - began - length < Trouble.delay {
      return worst.kind.rawValue
    }
    return "\(worst.kind.rawValue) for \(worst.isExact ? "" : "up to ")\(Age(length))"
  }

  package var cause: String {
    let causes = tellingCauses
    if causes[0].kind == .alert {
      return causes[0].text + (causes.count > 1 ? " (and \(causes.count - 1) more like it)" : "")
    }
    let earlier = absentVoters.filter { !machines.contains($0.key) }.sorted { $0.key < $1.key }
      .map { "; \($0.key) was out already (incident \($0.value))" }
    return Self.sentence(causes, \.failure) + earlier.joined()
  }

  /// How its cause ended; nil while the incident is open.
  package var endedBy: String? {
    guard ended != nil else { return nil }
    if signs.contains(where: { $0.type == .clusterRecovered }) { return "muster recover" }
    switch causes[0].kind {
    case .machine: return Self.sentence(tellingCauses) { $0.recovery }
    case .outage: return condition == Trouble.writes ? "writes resumed" : "a leader was elected"
    case .alert: return "the alert cleared"
    }
  }

  /// What still fails although the cause has ended; nil if nothing does, or if the cause lasts.
  package var remainingSymptom: String? {
    Self.end(of: causes) == nil ? nil : signs.first { $0.end == nil }?.text
  }

  /// What to type.
  package var fix: String {
    let open = (causes.map(diagnosed) + signs).filter { $0.end == nil }
    guard !open.isEmpty else { return "muster incidents \(id)" }
    // Applications wait for that command, while the machine may take days.
    let fences = open.filter { $0.condition == ConditionID.fence.name }
    return (fences + open).map(\.trouble.fix).first { !$0.isEmpty && $0 != Envelope.redactedText }
      ?? "muster status"
  }

  /// The names of the machines that failed.
  package var machines: [String] {
    tellingCauses.filter { $0.kind == .machine && $0.trouble.node != nil }.map(
      \.trouble.key.subject)
  }

  /// Whether the log has only a summary of some of its trouble.
  package var isSummary: Bool { signs.contains(where: \.trouble.isSummary) }

  /// Returns the row as JSON.
  package func document(at now: Timestamp) -> JSONValue {
    let losses = JSONValue.objects(losses) {
      [
        ("kind", .string($0.kind.rawValue)), ("from", .string($0.from.rfc3339)),
        ("to", .string($0.to?.rfc3339)), ("index", .number($0.index)),
      ]
    }
    return .object([
      ("id", .number(id)), ("began", .string(began.rfc3339)),
      ("beganExactly", .bool(isBeginningExact)),
      ("ended", .string(ended?.rfc3339)), ("endIndex", endIndex.map { .number($0) } ?? .null),
      ("seconds", .number(duration(at: now).components.seconds)), ("impact", .string(impact)),
      ("cause", .string(cause)), ("endedBy", .string(endedBy)), ("fix", .string(fix)),
      ("condition", .string(condition)), ("nodes", .strings(machines)),
      ("planned", .bool(isPlanned(at: now))), ("summary", .bool(isSummary)), ("losses", losses),
    ])
  }

  /// One cause for each subject, sorted. A machine's own note knows best what happened to it.
  private var tellingCauses: [Sign] {
    let bySubject = Dictionary(grouping: causes, by: \.trouble.key.subject)
    return bySubject.sorted { $0.key < $1.key }.map { _, signs in
      signs.first(where: \.trouble.isNote) ?? diagnosed(signs[0])
    }
  }

  /// Returns an unfit server's sign with the cause and the fix that its datastore has reported.
  private func diagnosed(_ sign: Sign) -> Sign {
    let report = signs.first {
      $0.condition == Alert.datastore && $0.trouble.node == sign.trouble.node
    }
    guard let report, sign.condition == Trouble.server, !sign.isSilence else { return sign }
    var diagnosed = sign
    diagnosed.trouble.cause = report.trouble.cause
    diagnosed.trouble.fix = report.trouble.fix
    return diagnosed
  }

  /// Joins the subjects that share a predicate: `n1 and n3 did not respond`.
  private static func sentence(_ signs: [Sign], _ predicate: (Sign) -> String?) -> String {
    var clauses: [(names: [String], words: String)] = []
    for sign in signs {
      guard let words = predicate(sign) else {
        clauses.append(([], sign.text))
        continue
      }
      if let place = clauses.firstIndex(where: { $0.words == words }) {
        clauses[place].names.append(sign.subject)
      } else {
        clauses.append(([sign.subject], words))
      }
    }
    return clauses.map { names, words in
      let isPlural = names.count > 1 && words.hasPrefix("was ")
      let predicate = isPlural ? "were\(words.dropFirst(3))" : words
      return names.isEmpty ? words : "\(shortList(names)) \(predicate)"
    }
    .joined(separator: "; ")
  }
}

extension Sign {
  /// What is wrong. A redacted log has only the condition.
  var text: String {
    guard trouble.cause == Envelope.redactedText else { return trouble.cause }
    return (failure ?? trouble.fitness?.problem).map { "\(subject) \($0)" }
      ?? "the condition \(condition) fails"
  }

  /// What happened to its node, as words that follow one name or several; nil if `text` says more.
  fileprivate var failure: String? {
    switch condition {
    case Trouble.crashed: "crashed or lost power"
    case Trouble.stopped: "shut down"
    case Trouble.noLeader where trouble.node != nil, Trouble.stoppedLast: "found no leader"
    default:
      isSilence
        ? "did not respond" + (trouble.isSummary && trouble.node != nil ? " again and again" : "")
        : nil
    }
  }

  /// The name of its machine. The summary of many machines has none.
  var subject: String { trouble.node == nil ? "further workers" : trouble.key.subject }

  /// How it ended for its machine, as words that follow the name.
  var recovery: String {
    end?.departure ?? (isSilence || isNote ? "came back" : "recovered")
  }

  /// What it means if the cluster lost neither writes nor high availability.
  fileprivate var impact: String {
    switch condition {
    case Trouble.server: "a server less"
    case Trouble.worker: "a worker less"
    case Trouble.site: "a site is down"
    case Trouble.siteDeleted: "a site less"
    case Trouble.api: "no Kubernetes API"
    case Trouble.many: "many alerts"
    default: isAboutBackups ? "backups fail" : "alert: \(condition)"
    }
  }
}
