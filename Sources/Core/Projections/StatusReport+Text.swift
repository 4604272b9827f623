// The texts of `muster status`. The first four lines are byte for byte those of MicroK8s.

import Basics
import Membership

extension StatusReport {
  /// The answer when no agent runs.
  package static let notRunning = "muster is not running."

  /// The first lines. A replayed state cannot tell whether the program was running.
  private var headline: String {
    (basis == .replayed ? "" : "muster is \(isStopped == true ? "stopped" : "running")\n")
      + "high-availability: \(highAvailability.answer)\n"
  }

  /// The first two lines.
  package var short: String {
    (basis == .replayed ? "as of \(place)\n" : "") + headline
  }

  /// The full text as a pipe gets it.
  package var pretty: String { text(on: .pipe) }

  /// Returns the full text for people.
  /// - Parameters:
  ///   - screen: where the text is shown.
  ///   - isWide: whether it has the positions in the log, too.
  package func text(on screen: Screen, isWide: Bool = false) -> String {
    func list(_ addresses: [Address]) -> String {
      addresses.isEmpty ? "none" : addresses.map(\.description).joined(separator: " ")
    }
    var text = headline
    text += "  datastore master nodes: \(list(datastore.masters))\n"
    text += "  datastore standby nodes: \(list(datastore.standbys))\n"
    let condition = datastoreCondition ?? DatastoreCondition()
    for failure in condition.failures { text += screen.marked(failure.text, .failed) + "\n" }
    let mark: ScreenMark =
      !highAvailability.verdict.quorumHeld || highAvailability.verdict.refusesWrites
      ? .failed : highAvailability.canLose > 0 ? .good : .warning
    text += screen.marked(highAvailability.sentence, mark) + "\n"
    for case let line? in [stalledElection, voterAdvice] { text += "  \(line)\n" }
    for remark in condition.remarks { text += screen.marked(remark.text, .warning) + "\n" }
    for alert in alerts { text += screen.marked(alert.text, .warning) + "\n" }
    for trouble in problems { text += "  \(trouble.sentence)\n" }
    if let timeAhead {
      let age = Age(timeAhead)
      text +=
        "recorded time is \(age) ahead of the clock here: until the clock catches up, all new"
        + " events get the same time\n"
    }
    text += "kubernetes: \(kubernetesText)\n"
    for reason in failover + nodes.statusSentences { text += "  \(reason)\n" }
    if let rollout { text += "  \(rollout)\n" }
    if !differences.isEmpty {
      text += "  differs by args/: \(differences.prefix(5).joined(separator: "; "))"
      text += differences.count > 5 ? "; more in muster get\n" : "\n"
    }
    if let addOns {
      let off = AddOn.allCases.map(\.rawValue).filter { !addOns.contains($0) }
      text += "addons: " + (addOns.isEmpty ? "none" : addOns.joined(separator: " "))
      text += off.isEmpty ? "\n" : " (disabled: \(off.joined(separator: " ")))\n"
    }
    if let support { text += "support: \(support)\n" }
    text += backup?.line(on: screen) ?? ""
    for stake in stakes { text += "  \(stake)\n" }
    if let pending { text += "under way: \(pending)\n" }
    let plain = nodeTable(isWide: isWide)
    let table =
      screen.isTerminal
      ? nodes.decorated(plain, on: screen, width: isWide ? nil : screen.width)
      : plain.render(indent: 2)
    let moment = isWide ? place : time.rfc3339
    let advice = next.map { "\(screen.painted("next:", .cyan)) \($0)\n" } ?? ""
    let ending = advice + "as of \(moment), \(basisText)"
    return screen.wrapped(text) + "\n" + table + "\n" + screen.wrapped(ending) + "\n"
      + workerProblems.map { $0.line(on: screen) }.joined()
  }

  /// Returns the outage, which a terminal shows before the lines that programs read.
  package func outageLine(on screen: Screen) -> String {
    guard screen.isTerminal, let outage else { return "" }
    return screen.painted(outage, .red, isBold: true) + "\n"
  }

  private var kubernetesText: String {
    switch kubernetes {
    case .membershipOnly: "none (membership only)"
    case .servers(let ready, let total):
      "\(ready) of \(counted(total, "api server")) ready\(releaseText)"
    }
  }

  /// The releases that the members run, the oldest first.
  private var releases: [KubernetesRelease] {
    let releases = Set(nodes.rows.filter { $0.state != .left }.compactMap(\.kubernetes))
    return releases.sorted { ($0.minor, $0.patch) < ($1.minor, $1.patch) }
  }

  private var support: String? { releases.first.flatMap { ReleaseSupport($0).sentence(at: time) } }

  private var releaseText: String {
    let names = releases.map(\.description)
    guard !names.isEmpty else { return "" }
    return ", \(names.count == 1 ? "release" : "releases") \(joinedList(names, "and"))"
  }

  private func nodeTable(isWide: Bool) -> TextTable {
    // If all nodes are in one failure domain, the column says nothing.
    let domains = Set(nodes.rows.map(\.failureDomain)).count > 1
    return TextTable(
      header: ["NODE", "ROLE", "STATE"] + (domains ? ["DOMAIN"] : [])
        + (isWide ? ["INDEX", "LAG"] : []) + ["CONTACT", "ADDRESS"],
      rows: nodes.rows.map { row in
        [row.isHere ? "\(row.name) *" : row.name, row.statusRole, row.statusState]
          + (domains ? [row.failureDomain] : [])
          + (isWide ? [row.index.map(String.init) ?? "-", row.lag.map(String.init) ?? "-"] : [])
          + [row.contact, row.endpoints.cluster.description]
      })
  }

  private var place: String { "index \(index) (\(time.rfc3339))" }

  private var basisText: String {
    let lead = leader.map { "leader \($0)" } ?? "no leader"
    return switch basis {
    case .confirmed: "\(lead), confirmed by the leader"
    case .local(.some) where leader != nil && leader == answeredBy:
      "\(lead), which no majority of voters has confirmed just now"
    case .local(.some(let age)):
      "\(lead), seen from \(answeredBy ?? "?") which heard from the leader"
        + " \(Age(age).precise) ago"
    case .local(nil):
      "\(lead), seen from \(answeredBy ?? "?") which has heard from no leader yet"
    case .replayed: "\(lead), replayed: contact is not recorded"
    }
  }
}
