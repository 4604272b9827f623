import Basics
import Membership
import Projections

/// Names the sites that have lost all their ready pods, or were deleted. Its alerts fail no check.
///
/// A ConfigMap lists the backends that have had a ready pod, so that this outlasts a leader.
struct SiteController: Controller {
  /// How long a backend may lack a ready pod.
  private static let gracePeriod = Trouble.startTime
  /// How long a deletion is reported, so that the log records it.
  private static let deletionTime = Trouble.delay * 3
  /// How long a deleted site is remembered: it may come back without its pods, as by an undo.
  private static let memory = Duration.seconds(86_400)
  private static let list = (name: "muster-sites", namespace: "kube-system", key: "served")

  let name = "sites"
  /// Since when this leader has seen each backend without a ready pod.
  private var unreadySince: [SiteBackend: Instant] = [:]

  mutating func plan(_ pass: inout ControllerPass) {
    let ingresses = pass.list(Ingress.all)
    let services = pass.list(Service.all)
    let slices = pass.list(EndpointSlice.all)
    let stored = pass.list(ConfigMap.named(Self.list.name, in: Self.list.namespace))
    guard let ingresses, let services, let slices, let stored else { return }
    let sites = Sites(ingresses, services, slices)
    let wall = pass.situation.wallTime
    let earlier = exchange(&unreadySince, with: [:])
    var served = sites.watched.filter(sites.isReady).map { ServedBackend($0) }
    for var entry in ServedBackend.all(in: stored.first { _ in true }?.data[Self.list.key] ?? "") {
      let backend = entry.backend
      if sites.watched.contains(backend) {
        guard !sites.isReady(backend) else { continue }
        served.append(ServedBackend(backend))
        // A new leader must not end what its predecessor has recorded.
        let isRecorded = pass.cluster.troubles[.init(Trouble.site, of: backend.siteName)] != nil
        guard Self.isScaledToZero(backend, &pass) == false else { continue }
        let since = earlier[backend] ?? pass.now
        unreadySince[backend] = since
        guard isRecorded || pass.hasPassed(since + Self.gracePeriod) else { continue }
        pass.alerts.append(Self.alert(ofDead: backend, kubectl: pass.kubectl))
      } else if !sites.hasSite(of: backend) {
        let deleted = entry.deleted ?? wall
        entry.deleted = deleted
        let age = (wall - deleted).magnitude
        if age < Self.memory { served.append(entry) }
        guard age < Self.deletionTime else { continue }
        pass.wake(at: pass.now + Trouble.delay)
        pass.alerts.append(Self.alert(ofDeleted: backend))
      }
    }
    pass.keep(ConfigMap.self, named: Self.list.name, in: Self.list.namespace, if: !served.isEmpty) {
      $0.data = [Self.list.key: ServedBackend.text(of: served)]
    }
  }

  /// Returns whether the Service has workloads, and all are scaled to zero; nil while not known.
  private static func isScaledToZero(_ backend: SiteBackend, _ pass: inout ControllerPass) -> Bool?
  {
    let namespace = backend.namespace
    let services = pass.list(Manifest<Kinds.Service>.named(backend.service, in: namespace))
    let deployments = pass.list(ObjectQuery<Manifest<Kinds.Deployment>>(namespace: namespace))
    let sets = pass.list(ObjectQuery<Manifest<Kinds.StatefulSet>>(namespace: namespace))
    guard let services, let deployments, let sets else { return nil }
    let selector = services[backend.serviceName]?.body["spec"]["selector"].fields ?? [:]
    let workloads = (deployments.map(\.body) + sets.map(\.body)).map { $0["spec"] }.filter { spec in
      let labels = spec["template"]["metadata"]["labels"]
      return !selector.isEmpty && selector.allSatisfy { labels[$0.key] == $0.value }
    }
    return !workloads.isEmpty && workloads.allSatisfy { $0["replicas"] == .number(0) }
  }

  private static func alert(ofDead backend: SiteBackend, kubectl: String) -> Alert {
    let behind = backend.kind == Ingress.kind.name ? " behind its Service \(backend.service)" : ""
    var alert = Alert(
      ConditionID(Trouble.site, kind: Alert.failover), of: backend.siteName,
      text: "the \(backend.kind) \(backend.siteName) has no ready pod\(behind)",
      fix: "\(kubectl) get pods -n \(backend.namespace)")
    alert.age = gracePeriod
    return alert
  }

  private static func alert(ofDeleted backend: SiteBackend) -> Alert {
    Alert(
      ConditionID(Trouble.siteDeleted, kind: Alert.failover), of: backend.siteName,
      text: "the \(backend.kind) \(backend.siteName) was deleted",
      fix: "if that was a mistake, see: muster history -n \(backend.namespace)")
  }
}
