import ControllerKit
import KubernetesObjects
import Membership
import PlainText

/// Finds the faults of an Ingress about which Traefik says nothing.
struct IngressCheck {
  let ingress: Ingress
  let providers: IngressProviders

  private var namespace: String { ingress.metadata.namespace }

  private func unserved(_ reason: String, fix: String) -> IngressProblem {
    IngressProblem(of: ingress, "is not served: \(reason)", fix: fix)
  }

  func changeOfClass(to name: String, _ pass: ControllerPass) -> String {
    let old = ingress.metadata.annotations[Ingress.classAnnotation].map { _ in
      #""metadata":{"annotations":{"\#(Ingress.classAnnotation)":null}},"#
    }
    let patch = #"{\#(old ?? "")"spec":{"ingressClassName":"\#(name)"}}"#
    return "\(pass.command("patch", ingress)) -p '\(patch)'"
  }

  /// For one that is not for muster's Traefik. Returns nil if another controller may serve it.
  func lackOfController(_ pass: ControllerPass) -> IngressProblem? {
    guard ingress.status.loadBalancer.ingress.isEmpty else { return nil }
    if providers.classes.isEmpty {
      return unserved("the cluster has no ingress controller", fix: "muster enable ingress")
    }
    guard pass.cluster.setup.has(.ingress) else { return nil }
    guard providers.classes[ingress.className] != nil else {
      return unserved(
        "no controller has the class \(quoted(ingress.className))",
        fix: changeOfClass(to: IngressController.classes[0], pass))
    }
    guard ingress.className == IngressProviders.nginxClass else { return nil }
    return IngressProblem(
      of: ingress, "has no address from the controller that has the class nginx",
      fix: "if that controller is gone: \(pass.kubectl) delete ingressclass nginx")
  }

  /// Returns why a path leads to no pods. The provider for nginx makes a route for it all the same.
  func lackOfBackend(_ provider: IngressProvider, _ pass: inout ControllerPass)
    -> IngressProblem?
  {
    let redirects = ["permanent-redirect", "temporal-redirect"].compactMap { ingress[nginx: $0] }
    guard provider == .standard || redirects.isEmpty, let services = pass.list(Service.all) else {
      return nil
    }
    let backends =
      ingress.spec.rules.flatMap(\.paths).map(\.backend)
      + [ingress.spec.defaultBackend].compactMap(\.self)
    let faults = backends.compactMap { fault(of: $0, provider, services, pass) }
    guard let first = faults.first else { return nil }
    let effect = faults.count < backends.count ? "is served only in part" : "is not served"
    return IngressProblem(of: ingress, "\(effect): \(first.reason)", fix: first.fix)
  }

  private func fault(
    of backend: Ingress.Backend, _ provider: IngressProvider, _ services: ObjectList<Service>,
    _ pass: ControllerPass
  ) -> (reason: String, fix: String)? {
    let edit = pass.command("edit", ingress)
    guard let target = backend.service else { return ("a backend is no Service", edit) }
    guard let service = services["\(namespace)/\(target.name)"] else {
      return ("there is no Service \(target.name)", "create it, or: \(edit)")
    }
    let flag =
      provider == .nginx
      ? ("providers.kubernetesingressnginx.disablesvcexternalname", false)
      : ("providers.kubernetesingress.allowexternalnameservices", true)
    if service.spec.type == "ExternalName", let fix = commandToSet(flag.0, flag.1, pass) {
      return ("\(target.name) is an ExternalName Service", "if you trust all namespaces: \(fix)")
    }
    let hasPort = service.spec.ports.contains {
      $0.port == target.port?.number || !$0.name.isEmpty && $0.name == target.port?.name
    }
    guard !hasPort, provider == .standard || service.spec.type != "ExternalName" else { return nil }
    return ("the Service \(target.name) lacks the port that it names", edit)
  }

  func problem(with omission: NginxRules.Omission, _ pass: ControllerPass) -> IngressProblem {
    switch omission {
    case .snippet(let annotation):
      return unserved(
        "it has a \(annotation)",
        fix:
          "if it keeps nobody out, remove it: \(pass.command("annotate", ingress)) \(annotation)-")
    case .pathType(let rule, let index):
      let path = ingress.spec.rules[rule].paths[index]
      let field = "/spec/rules/\(rule)/http/paths/\(index)/pathType"
      let patch = #"[{"op":"replace","path":"\#(field)","value":"\#(IngressPath.freeType)"}]"#
      return unserved(
        "its path \(quoted(path.path)) is a pattern, and has the type \(path.pathType)",
        fix: "\(pass.command("patch", ingress)) --type json -p '\(patch)'")
    }
  }

  /// Returns what works on other clusters, and what a provider passes over in silence.
  func ignoredField(of provider: IngressProvider, _ pass: ControllerPass)
    -> IngressProblem?
  {
    if provider == .standard { return ignoredByStandard(pass) }
    guard ingress.isOn(nginx: "enable-modsecurity") else { return nil }
    return IngressProblem(
      of: ingress, "is served without ModSecurity, which Traefik lacks",
      fix: "\(pass.command("annotate", ingress)) \(Ingress.nginxPrefix)enable-modsecurity-")
  }

  /// Returns nil if Traefik's flag has that value already.
  private func commandToSet(_ flag: String, _ value: Bool, _ pass: ControllerPass) -> String? {
    let chosen = TraefikPod.chosenFlags(in: pass.cluster.setup)[flag]?.value
    return chosen.flatMap(TypedValue.truth) == value
      ? nil : "muster set \(SettingKey.traefik)\(flag)=\(value)"
  }

  private func ignoredByStandard(_ pass: ControllerPass) -> IngressProblem? {
    func ignored(_ field: String, fix: String) -> IngressProblem {
      IngressProblem(of: ingress, "is served without its \(field)", fix: fix)
    }
    let edit = pass.command("edit", ingress)
    let hasResolver = TraefikPod.chosenFlags(in: pass.cluster.setup).keys.contains {
      $0.hasPrefix("certificatesresolvers.")
    }
    let routing = ["rewrite-target", "use-regex", "backend-protocol", "ssl-passthrough"]
    if let name = routing.first(where: { ![nil, "false", "HTTP"].contains(ingress[nginx: $0]) }) {
      let annotation = Ingress.nginxPrefix + name
      // The guard refuses the class nginx for an Ingress with middlewares.
      let fix =
        IngressProtection.ignoredAnnotation(of: ingress, by: .nginx) == nil
        ? changeOfClass(to: IngressProviders.nginxClass, pass)
        : "do that with Traefik's own means, such as a middleware, and remove it: "
          + "\(pass.command("annotate", ingress)) \(annotation)-"
      return ignored("annotation \(annotation)", fix: fix)
    }
    if ingress[router: "tls.certresolver"] != nil, !hasResolver,
      ingress.spec.tls.allSatisfy(\.secretName.isEmpty)
    {
      return ignored("certresolver", fix: "set acme.email, and give its tls a secretName: \(edit)")
    }
    guard ingress.spec.defaultBackend != nil, !ingress.spec.rules.isEmpty else { return nil }
    return ignored("defaultBackend", fix: "replace that by a path /: \(edit)")
  }
}
