import Basics
import Membership
import Projections

/// What a running Traefik says about its routes, and since when that can be believed.
struct TraefikObservation {
  /// Why Traefik cannot be asked, and the cure.
  typealias Silence = (reason: String, fix: String)

  /// Traefik applies changes two seconds apart.
  private static let settling = Duration.seconds(4)
  /// For so long after a change, muster asks often.
  private static let unrest = Duration.seconds(20)
  /// For so long, Traefik may give no answer without an alert.
  private static let gracePeriod = Duration.seconds(60)
  /// The pods among which a node chooses.
  private static let podLimit = 7

  /// All routes; nil until Traefik has answered. They outlast the pod that has listed them.
  private(set) var latest: [TraefikRoute]?
  /// Those of Ingresses, by their full names.
  private(set) var routes: [String: [TraefikRoute]] = [:]
  /// The dropped routes of IngressRoutes and Gateways that two readings in a row have shown. An
  /// IngressRoute that has lost its TLS options is among them.
  private(set) var otherDropped: [TraefikRoute] = []
  /// The IngressRoutes whose last change came before the reading.
  private(set) var settledIngressRoutes: [Manifest<Kinds.IngressRoute>] = []
  /// Nil unless Traefik has given no answer for long.
  private(set) var failure: Silence?
  private var lastDropped: Set<String> = []
  private var reading: (pod: String, time: Instant)?
  private var pods: [NodeID: String] = [:]
  private var podsChanged = Instant.zero
  /// By the UIDs of the objects that make routes.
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
    wasRead(Self.settling, after: ingress.metadata) ? routes[ingress.fullName] ?? [] : nil
  }

  /// Returns whether even a busy Traefik has had the time to read an Ingress.
  func isLongSettled(_ ingress: Ingress) -> Bool { wasRead(Self.unrest, after: ingress.metadata) }

  private func wasRead(_ delay: Duration, after object: ObjectMetadata) -> Bool {
    guard let reading, let changed = versions[object.uid]?.since else { return false }
    return reading.time >= max(changed, podsChanged) + delay
  }

  /// Asks Traefik, and takes its latest answer.
  mutating func update(
    _ all: ObjectList<Ingress>, _ providers: IngressProviders, _ pass: inout ControllerPass
  ) {
    guard providers.isOn, let api = TraefikAPI(&pass),
      let running = AddOnPods(of: IngressController.objectName, isWritten: true, &pass)
    else { return self = TraefikObservation() }
    let others = providers.hasMiddlewares ? pass.list(Manifest<Kinds.IngressRoute>.all) : nil
    let ofGateways = providers.hasGateways ? pass.list(Manifest<Kinds.HTTPRoute>.all) : nil
    let objects: [ObjectMetadata] =
      all.unsorted.map(\.metadata) + (others?.map(\.metadata) ?? [])
      + (ofGateways?.map(\.metadata) ?? [])
    noteChanges(of: objects, pods: Self.choice(among: running.ready, pass.cluster), at: pass.now)
    failure = nil
    if pods.isEmpty { otherDropped = [] } else { read(api, among: running, &pass) }
    settledIngressRoutes = others?.filter { wasRead(Self.settling, after: $0.metadata) } ?? []
  }

  private mutating func read(
    _ api: TraefikAPI, among running: AddOnPods, _ pass: inout ControllerPass
  ) {
    let reply = pass.ask(
      "ask Traefik for its routes", IngressErrand.listRoutes(ofOneOf: pods, path: api.routesPath),
      every: interval(at: pass.now))
    guard let reply else { return }
    switch reply.result {
    case .routes(let list, let pod) where list.contains { $0.ingress == OwnRoutes.readyName }:
      failingSince = nil
      if reply.time != reading?.time { take(list) }
      reading = (pod, reply.time)
    case .routes(_, let name):
      let pod = running.ready.first { $0.metadata.name == name }
      noteFailure(Self.unknownAnswer(of: pod, pass.cluster.setup), &pass)
    case .noAnswer(let reason): noteFailure(Self.silence(because: reason, api), &pass)
    default: break
    }
  }

  /// Returns the errors in Traefik's log, as far as they are read.
  func errors(_ pass: inout ControllerPass) -> TraefikLog {
    guard let reading else { return log }
    let reply = pass.ask(
      "read the log of Traefik", IngressErrand.readLog(ofPod: reading.pod), since: reading.time)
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
    of objects: [ObjectMetadata], pods current: [NodeID: String], at now: Instant
  ) {
    if current != pods {
      pods = current
      podsChanged = now
      lastChange = now
    }
    var earlier = exchange(&versions, with: [:])
    for object in objects {
      let version = object.resourceVersion
      let known = earlier.removeValue(forKey: object.uid)
      if known?.version != version { lastChange = now }
      versions[object.uid] = known?.version == version ? known : (version, now)
    }
    if !earlier.isEmpty { lastChange = now }
  }

  private mutating func take(_ list: [TraefikRoute]) {
    routes = Dictionary(grouping: list.filter { $0.ingress != nil }) { $0.ingress ?? "" }
    latest = list
    var rules: Set<String> = []
    // Traefik lists a route once for each entry point.
    let dropped = list.filter {
      $0.ingress == nil && (!$0.isEnabled || $0.isIngressRouteWithLostOptions)
        && rules.insert($0.rule).inserted
    }
    otherDropped = dropped.filter { lastDropped.contains($0.rule) }
    lastDropped = rules
  }

  private mutating func noteFailure(_ silence: Silence, _ pass: inout ControllerPass) {
    let since = failingSince ?? pass.now
    failingSince = since
    guard pass.hasPassed(since + Self.gracePeriod) else { return }
    reading = nil
    otherDropped = []
    failure = silence
  }

  private static func silence(because reason: String, _ api: TraefikAPI) -> Silence {
    let fix =
      api.isTurnedOff
      ? "muster unset \(SettingKey.traefik)api"
      : "the servers must reach port \(TraefikAPI.port) of its pods. Look for a NetworkPolicy "
        + "in \(AddOnObjects.namespace), and run: muster doctor"
    return (reason, fix)
  }

  /// A ready pod serves muster's own Ingress. So a list without it has a form that muster cannot
  /// read.
  private static func unknownAnswer(
    of pod: Manifest<Kinds.Pod>?, _ setup: KubernetesSetup
  ) -> Silence {
    let image = pod?.body["spec"]["containers"].elements.first?["image"].text ?? "its pod"
    let pin = Pin.traefik
    let fix =
      pin.chosen(in: setup) != nil
      ? "muster unset \(pin.key)"
      : "upgrade muster, or run: muster set \(pin.key)=\(TraefikRoute.newestTestedVersion)"
    return ("\(image) answers in a form that muster does not know", fix)
  }
}
