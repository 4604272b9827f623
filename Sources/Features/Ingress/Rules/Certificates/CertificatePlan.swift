import Basics
import Membership
import Projections

/// One pass of the `CertificateController`: which orders begin and end, and what is missing.
struct CertificatePlan {
  /// The route of a challenge outlasts a failed order, since the other names follow at once.
  private static let routeRetention = Duration.seconds(60)

  var problems: [IngressProblem] = []
  private let setup: KubernetesSetup
  /// In whole seconds, like the times in the records.
  private let now: Timestamp
  private let stored: ObjectList<ConfigMap>
  private let records: [String: OrderRecord]
  /// The names for which each Secret has got a certificate, with the record that last says so.
  private var delivered: [String: [String: OrderRecord]] = [:]
  private var rateLimiter: OrderRateLimiter
  private var needed: Set<String> = []

  init(_ stored: ObjectList<ConfigMap>, _ pass: ControllerPass) {
    let now = Timestamp(seconds: pass.situation.wallTime.seconds)
    let all = stored.map { OrderRecord($0.data, at: now) }
    setup = pass.cluster.setup
    self.now = now
    self.stored = stored
    records = Dictionary(all.map { ($0.name, $0) }) { first, _ in first }
    rateLimiter = OrderRateLimiter(all.filter { $0.directory == pass.cluster.setup.acmeDirectory })
    for record in all.filter({ $0.delivered != nil }).sorted(by: {
      $0.delivered ?? .epoch < $1.delivered ?? .epoch
    }) {
      for name in record.names {
        delivered["\(record.namespace)/\(record.secret)", default: [:]][name] = record
      }
    }
  }

  /// Returns the names of the orders that run, or have just failed.
  func orderedNames(_ pass: inout ControllerPass) -> [String] {
    let recent = records.values.filter { record in
      record.term != nil
        || !record.problem.isEmpty && !pass.hasCome(record.order.time + Self.routeRetention)
    }
    return Set(recent.flatMap(\.names)).sorted()
  }

  /// Plans for a Secret that is missing, muster's own, or handed over.
  mutating func serve(
    _ desired: DesiredCertificate, among certificates: DesiredCertificates,
    having issued: DeliveredCertificate?,
    _ pass: inout ControllerPass
  ) {
    let held = (delivered[desired.fullName] ?? [:]).filter { desired.names.contains($0.key) }
    needed.formUnion(held.values.map(\.name))
    let earlier = problems.count
    let names = permittedNames(of: desired, among: certificates, holding: Set(held.keys), pass)
    if setup[\.acmeEmail] != nil, var record = order(names, for: desired, having: issued, &pass) {
      // The other names do not wait for a bad one.
      while record.term == nil, record.blamed.contains(where: record.names.contains) {
        let rest = record.names.filter { !record.blamed.contains($0) }
        // One bad minute must not cost a name the certificate that it has.
        if let issued, record.blamed.contains(where: issued.names.contains),
          !pass.hasCome(issued.alarm)
        {
          break
        }
        guard let next = order(rest, for: desired, having: issued, &pass) else { break }
        record = next
      }
    }
    // A site that has never had a certificate has lost no visitors.
    guard issued != nil || !held.isEmpty else { return }
    let state: String
    let isStuck = setup[\.acmeEmail] == nil || problems.count > earlier
    if isStuck, issued == nil {
      state = "is gone"
    } else if let issued, pass.hasCome(issued.alarm) {
      state = "\(now < issued.end ? "ends" : "has ended") at \(issued.end.rfc3339)"
    } else if isStuck, let issued, let window = issued.window, pass.hasCome(window.upperBound),
      window.upperBound < issued.usualRenewal
    {
      state = "is revoked or due early, as its CA says"
    } else {
      return
    }
    pass.alerts.append(
      Alert(
        "certificate-end", of: desired.fullName,
        text: escapedForDisplay(
          "the certificate in \(desired.fullName) \(state), and is not renewed"),
        fix: setup[\.acmeEmail] == nil
          ? "muster set acme.email=ADDRESS"
          : problems[earlier...].first?.fix ?? pass.command("describe", desired.ingress)))
  }

  private mutating func permittedNames(
    of desired: DesiredCertificate, among certificates: DesiredCertificates,
    holding held: Set<String>,
    _ pass: ControllerPass
  ) -> [String] {
    let edit = pass.command("edit", desired.ingress)
    guard (1...DesiredCertificates.nameLimit).contains(desired.names.count) else {
      problems.append(
        desired.problem(
          "a certificate needs 1 to \(DesiredCertificates.nameLimit) hosts", for: [desired.secret],
          fix: edit))
      return []
    }
    // A CA refuses a name beside the wildcard that covers it.
    let wildcards = desired.names.filter { $0.hasPrefix("*") }.sorted()
    var names: [String] = []
    for name in wildcards + desired.names.subtracting(wildcards).sorted()
    where !HostName.covers(names, name) {
      // A later Ingress of another namespace stops no renewal. kube-system is the operator's.
      let shared = setup[\.acmeSharedHosts]
      let isEntitled =
        held.contains(name) || desired.namespace == AddOnObjects.namespace || shared.contains(name)
      if !isEntitled,
        let other = certificates.namespaces(serving: name).subtracting([desired.namespace]).min()
      {
        problems.append(
          desired.problem(
            "the namespace \(other) serves that host", for: [name],
            fix: name.hasPrefix("*")
              ? "ask for the wildcard with an Ingress in kube-system, and take it out here: \(edit)"
              : "if that is intended: muster set acme.shared-hosts="
                + (shared + [name]).joined(separator: ",")))
      } else if name.hasPrefix("*"), setup[\.acmeDNS] == nil {
        problems.append(
          desired.problem(
            "a wildcard needs DNS-01", for: [name],
            fix: "muster set acme.dns=PROVIDER acme.credentials=FILE"))
      } else if !name.contains(".") || name.allSatisfy({ $0.isNumber || $0 == "." }) {
        problems.append(desired.problem("that is no full name in DNS", for: [name], fix: edit))
      } else {
        names.append(name)
      }
    }
    return names
  }

  /// Begins an order if one is due and allowed. Returns its record; nil if none is due.
  private mutating func order(
    _ names: [String], for desired: DesiredCertificate, having issued: DeliveredCertificate?,
    _ pass: inout ControllerPass
  ) -> OrderRecord? {
    let fitting = issued.flatMap {
      $0.directory == setup.acmeDirectory && Set($0.names).isSuperset(of: names) ? $0 : nil
    }
    guard !names.isEmpty, pass.hasCome(fitting?.renewal ?? .epoch) else { return nil }
    var record = OrderRecord(
      namespace: desired.namespace, secret: desired.secret, names: names,
      directory: setup.acmeDirectory)
    record = records[record.name] ?? record
    needed.insert(record.name)
    let settings = setup.settings.filter { $0.key.hasPrefix("acme.") }.mapValues {
      JSONValue.string($0.value)
    }
    let circumstances = JSONValue.array([
      JSONValue(fields: settings), .string(desired.ingress.metadata.uid + desired.retries),
    ]).fingerprint
    let next = rateLimiter.nextTime(
      of: record, circumstances: circumstances, renewing: fitting?.lifetime)
    if record.term == nil, pass.hasCome(next),
      rateLimiter.admit(record, isAlone: setup[\.acmeDNS] != nil)
    {
      record.begin(at: now, term: pass.cluster.term, circumstances: circumstances)
      write(record, &pass)
    }
    let isWaiting = record.term == nil && now < next
    let outlook = isWaiting ? "muster tries again at \(next.rfc3339)" : "wait for the order"
    if !record.problem.isEmpty {
      let retry =
        "\(pass.command("annotate", desired.ingress)) --overwrite muster/retry=$(date +%s)"
      // No annotation ends the wait for a limit.
      let soonest = rateLimiter.nextTime(of: record, circumstances: "", renewing: fitting?.lifetime)
      let cure =
        record.problem.contains("--eab")
        ? "put LEGO_EAB=true, LEGO_EAB_KID and LEGO_EAB_HMAC into acme.credentials"
        : "remove that cause"
      problems.append(
        desired.problem(
          record.problem, for: record.blamed.isEmpty ? names : record.blamed,
          fix: "\(cure); \(outlook)" + (soonest < next ? ". To try sooner: \(retry)" : "")
        ))
    } else if isWaiting, next - now > .seconds(60) {
      problems.append(
        desired.problem(
          "the authority's limits allow no further order yet", for: names, fix: outlook))
    } else if fitting == nil, pass.hasCome(record.order.time + .seconds(15)) {
      let isQueued = record.term == nil && !isWaiting
      let state = isQueued ? "it waits for other orders" : "it is being ordered"
      problems.append(desired.problem(state, for: names, fix: outlook))
    }
    return record
  }

  /// Has the noted orders carried out, notes their outcomes, and deletes old records.
  func followOrders(_ pass: inout ControllerPass) {
    for object in stored where !object.metadata.isEnding {
      var record = OrderRecord(object.data, at: now)
      guard let term = record.term, record.name == object.metadata.name else {
        if !needed.contains(object.metadata.name),
          pass.hasCome(record.order.time + OrderRecord.week)
        {
          pass.change("delete the ConfigMap \(object.fullName)", .write(.delete, object))
        }
        continue
      }
      if term == pass.cluster.term {
        let reply = pass.ask(
          "order the certificate of \(record.name)", IngressErrand.orderCertificate(record.order))
        guard case .ordered(let outcome) = reply?.result else { continue }
        record.end(with: outcome, at: now)
      } else {
        // Its leader is gone. It counts for the CA's limits, and causes no back-off.
        record.term = nil
      }
      write(record, &pass)
    }
  }

  private func write(_ record: OrderRecord, _ pass: inout ControllerPass) {
    var new = ConfigMap.managed(
      record.name, in: AddOnObjects.namespace, for: CertificateController.purpose)
    let action = "note an order in the ConfigMap \(new.fullName)"
    if let old = stored[new.fullName] {
      pass.update(old, to: action) { $0.data = record.data }
    } else {
      new.data = record.data
      pass.change(action, .write(.create, new))
    }
  }
}
