import Basics

/// The Ingresses with which muster adds routes of its own. Traefik follows those at once, where a
/// change of its file would take a minute to reach the pods.
enum OwnRoutes {
  static let readyPath = "/ready"
  static let readyName = "\(AddOnObjects.namespace)/muster-ready"
  /// Above the length of any rule, which is Traefik's default.
  static let highPriority = 1_000_000_000
  static let purposes = [IngressRouteController.purpose, CertificateController.purpose]
  /// Answers every request with 403.
  static let denyMiddleware = "deny@file"
  static let redirectMiddleware = "https@file"
  private static let emptyService = "muster-no-backend"
  /// For a route whose middleware answers every request.
  static let noBackend = Ingress.Backend(service: emptyService, port: 80)

  /// No client has the allowed address, so `ready` and `deny` always give their status.
  private static let middlewares = """
    http:
      middlewares:
        https: {redirectScheme: {scheme: https, permanent: true}}
        ready: {ipAllowList: {sourceRange: [0.0.0.0/32], rejectStatusCode: 200}}
        deny: {ipAllowList: {sourceRange: [0.0.0.0/32]}}

    """
  private static let transports = """
      serversTransports:
        unverified: {insecureSkipVerify: true}

    """

  /// Keeps what the routes refer to.
  static func keepObjects(_ objects: AddOnObjects, api: TraefikAPI?, _ pass: inout ControllerPass) {
    let namespace = AddOnObjects.namespace
    let file = middlewares + (api?.route ?? "") + transports
    objects.keep(
      Kinds.ConfigMap.self, named: objects.name, in: namespace,
      ["data": ["muster.yaml": .string(file)]], &pass)
    objects.keep(
      Kinds.Service.self, named: emptyService, in: namespace,
      ["spec": ["clusterIP": "None", "ports": [["name": "http", "port": 80]]]], &pass)
  }

  /// Returns an Ingress in `kube-system` with one path on some hosts.
  static func route(
    _ name: String, for purpose: String, hosts: [String], _ path: Ingress.Path, priority: Int
  ) -> Ingress {
    var ingress = Ingress.managed(name, in: AddOnObjects.namespace, for: purpose)
    ingress.spec.ingressClassName = IngressController.classes[0]
    ingress.spec.rules = hosts.map { Ingress.Rule(host: $0, paths: [path]) }
    ingress[router: "priority"] = "\(priority)"
    return ingress
  }

  /// Creates or updates some Ingresses of a purpose.
  /// - Returns: those that are still to be created, except those at which that has failed.
  @discardableResult
  static func write(
    _ wanted: [Ingress], for purpose: String, among all: ObjectList<Ingress>,
    _ pass: inout ControllerPass
  ) -> [Ingress] {
    var pending: [Ingress] = []
    for new in wanted {
      guard let old = all[new.fullName] else {
        let failure = pass.change("create the Ingress \(new.fullName)", .write(.create, new))
        if failure == nil { pending.append(new) }
        continue
      }
      guard old.metadata.isManaged(for: purpose), !old.metadata.isEnding else { continue }
      pass.update(old, to: "update the Ingress \(new.fullName)") { ingress in
        let foreign = ingress.metadata.annotations.filter {
          !$0.key.hasPrefix(Ingress.traefikPrefix) && !$0.key.hasPrefix(Ingress.nginxPrefix)
        }
        ingress.metadata.annotations = foreign.merging(new.metadata.annotations) { _, own in own }
        ingress.spec = new.spec
      }
    }
    return pending
  }

  /// Creates or updates some IngressRoutes.
  /// - Returns: false while one is still to be created, unless that has failed.
  static func write(
    _ wanted: [Manifest<Kinds.IngressRoute>], among all: [Manifest<Kinds.IngressRoute>],
    _ pass: inout ControllerPass
  ) -> Bool {
    var isDone = true
    for new in wanted {
      if let old = all.first(where: { $0.fullName == new.fullName }) {
        pass.update(old, to: "update the IngressRoute \(new.fullName)") {
          $0.body["spec"] = new.body["spec"]
        }
      } else if pass.change("create the IngressRoute \(new.fullName)", .write(.create, new)) == nil
      {
        isDone = false
      }
    }
    return isDone
  }

  /// Deletes the other objects of a purpose.
  static func delete<Object: APIObject>(
    allBut wanted: [Object], for purpose: String, among all: some Sequence<Object>,
    _ pass: inout ControllerPass
  ) {
    let names = Set(wanted.map(\.fullName))
    for old in all
    where old.metadata.isManaged(for: purpose) && !names.contains(old.fullName)
      && !old.metadata.isEnding
    {
      pass.change("delete the \(Object.kind.name) \(old.fullName)", .write(.delete, old))
    }
  }
}

extension Ingress {
  /// Whether it is one of `OwnRoutes`. One that a finalizer keeps is judged like a user's.
  var isOwnRoute: Bool {
    OwnRoutes.purposes.contains(where: metadata.isManaged(for:)) && !metadata.isEnding
  }
}
