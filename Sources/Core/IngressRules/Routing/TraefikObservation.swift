import AddOnControllers
import Basics
import ControllerKit
import KubernetesObjects
import Membership
import PlainText
import Projections
import TraefikReports

/// What a running Traefik says about its routes, and since when that can be believed.
struct TraefikObservation {
  /// Traefik applies changes two seconds apart.
  private static let settling = Duration.seconds(4)
  /// For so long after a change, muster asks often.
  private static let unrest = Duration.seconds(20)
  /// For so long, Traefik may give no answer without an alert.
  private static let gracePeriod = Duration.seconds(60)
  /// The pods among which a node chooses.
  private static let podLimit = 7

  /// By the full names of their Ingresses. They outlast the pod that has listed them.
  private(set) var routes: [String: [TraefikRoute]] = [:]
  /// The dropped routes of IngressRoutes and Gateways that two readings in a row have shown.
  private(set) var otherDropped: [TraefikRoute] = []
  /// The routes of IngressRoutes and Gateways that serve HTTPS.
  private(set) var otherSecure: [TraefikRoute] = []
  private var lastDropped: Set<String> = []
  private var reading: (pod: String, time: Instant)?
  private var pods: [NodeID: String] = [:]
  private var podsChanged = Instant.zero
  private var versions: [String: (version: String, since: Instant)] = [:]
  private var lastChange = Instant.zero
  private var failingSince: Instant?
  private var log = TraefikLog()

  /// Returns how soon a question to Traefik is repeated. Changes of Secrets and middlewares show
  /// within the longer time.
  func interval(at now: Instant) -> Duration {
    now < lastChange + Self.unrest ? .seconds(2) : .seconds(30)
  }

  /// Returns the routes of an Ingress; nil until Traefik was asked after its last change.
  func settledRoutes(of ingress: Ingress) -> [TraefikRoute]? {
    wasRead(Self.settling, after: ingress) ? routes[ingress.fullName] ?? [] : nil
  }

  /// Returns whether even a busy Traefik has had the time to read an Ingress.
  func isLongSettled(_ ingress: Ingress) -> Bool { wasRead(Self.unrest, after: ingress) }

  private func wasRead(_ delay: Duration, after ingress: Ingress) -> Bool {
    guard let reading, let changed = versions[ingress.fullName]?.since else { return false }
    return reading.time >= max(changed, podsChanged) + delay
  }

  /// Asks Traefik, and takes its latest answer.
  mutating func update(
    _ all: ObjectList<Ingress>, _ providers: IngressProviders, _ pass: inout ControllerPass
  ) {
    guard providers.hasAPI, let api = TraefikAPI(&pass),
      let running = AddOnPods(of: IngressController.objectName, isWritten: true, &pass)
    else { return self = TraefikObservation() }
    noteChanges(of: all, pods: Self.choice(among: running.ready, pass.cluster), at: pass.now)
    guard !pods.isEmpty else { return otherDropped = [] }
    let reply = pass.ask(
      "ask Traefik for its routes", .ingress(.listRoutes(ofOneOf: pods, path: api.routesPath)),
      every: interval(at: pass.now))
    guard let reply else { return }
    switch reply.result {
    case .routes(let list, let pod) where list.contains { $0.ingress == OwnRoutes.readyName }:
      failingSince = nil
      if reply.time != reading?.time { take(list) }
      reading = (pod, reply.time)
    case .routes(_, let name):
      let pod = running.ready.first { $0.metadata.name == name }
      noteFailure(Self.alert(aboutUnknownAnswerOf: pod, pass.cluster.setup), &pass)
    case .noAnswer(let reason): noteFailure(Self.alert(aboutSilence: reason, api), &pass)
    default: break
    }
  }

  /// Returns the errors in Traefik's log, as far as they are read.
  func errors(_ pass: inout ControllerPass) -> TraefikLog {
    guard let reading else { return log }
    let reply = pass.ask(
      "read the log of Traefik", .ingress(.readLog(ofPod: reading.pod)), since: reading.time)
    var all = log
    // Without an answer, the problem's advice is to read that log.
    if case .log(let latest) = reply?.result { all.merge(latest) }
    return all
  }

  /// Keeps the errors for the next pass. With nil, they are forgotten.
  mutating func keep(_ errors: TraefikLog?) { log = errors ?? TraefikLog() }

  /// A worker may be far away, or out of the API server's reach.
  private static func choice(among ready: [Manifest<Kinds.Pod>], _ cluster: Cluster)
    -> [NodeID: String]
  {
    let placed = ready.compactMap { pod in
      cluster.node(named: pod.body["spec"]["nodeName"].text).map { (node: $0, pod: pod) }
    }
    let onServers = placed.filter(\.node.isControlPlane)
    return (onServers.isEmpty ? placed : onServers).prefix(podLimit).reduce(into: [:]) {
      $0[$1.node.id] = $1.pod.metadata.name
    }
  }

  private mutating func noteChanges(
    of all: ObjectList<Ingress>, pods current: [NodeID: String], at now: Instant
  ) {
    if current != pods {
      pods = current
      podsChanged = now
      lastChange = now
    }
    var earlier = exchange(&versions, with: [:])
    for ingress in all.unsorted {
      let version = ingress.metadata.resourceVersion
      let known = earlier.removeValue(forKey: ingress.fullName)
      if known?.version != version { lastChange = now }
      versions[ingress.fullName] = known?.version == version ? known : (version, now)
    }
    if !earlier.isEmpty { lastChange = now }
  }

  private mutating func take(_ list: [TraefikRoute]) {
    routes = Dictionary(grouping: list.filter { $0.ingress != nil }) { $0.ingress ?? "" }
    otherSecure = list.filter { $0.ingress == nil && $0.entryPoints.contains("websecure") }
    var rules: Set<String> = []
    // Traefik lists a route once for each entry point.
    let dropped = list.filter {
      $0.ingress == nil && !$0.isEnabled && rules.insert($0.rule).inserted
    }
    otherDropped = dropped.filter { lastDropped.contains($0.rule) }
    lastDropped = rules
  }

  private mutating func noteFailure(_ alert: Alert, _ pass: inout ControllerPass) {
    let since = failingSince ?? pass.now
    failingSince = since
    guard pass.hasPassed(since + Self.gracePeriod) else { return }
    reading = nil
    otherDropped = []
    pass.alerts.append(alert)
  }

  private static func alert(aboutSilence reason: String, _ api: TraefikAPI) -> Alert {
    let fix =
      api.isTurnedOff
      ? "muster unset \(SettingKey.traefik)api"
      : "the servers must reach port \(TraefikAPI.port) of its pods. Look for a NetworkPolicy "
        + "in \(AddOnObjects.namespace), and run: muster doctor"
    return alert(reason, fix: fix)
  }

  /// A ready pod serves muster's own Ingress. So a list without it has a form that muster cannot
  /// read.
  private static func alert(
    aboutUnknownAnswerOf pod: Manifest<Kinds.Pod>?, _ setup: KubernetesSetup
  ) -> Alert {
    let image = pod?.body["spec"]["containers"].elements.first?["image"].text ?? "its pod"
    let pin = Pin.traefik
    let fix =
      pin.chosen(in: setup) != nil
      ? "muster unset \(pin.key)"
      : "upgrade muster, or run: muster set \(pin.key)=\(TraefikRoute.newestTestedVersion)"
    return alert("\(image) answers in a form that muster does not know", fix: fix)
  }

  private static func alert(_ reason: String, fix: String) -> Alert {
    Alert(
      ConditionID(IngressRouteController.condition, kind: Alert.ingress),
      text: "muster cannot ask Traefik which Ingresses it serves: "
        + escapedForDisplay(reason, upTo: 200), fix: fix)
  }
}
