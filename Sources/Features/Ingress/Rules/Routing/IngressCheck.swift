import Basics
import Membership

/// Finds the faults of an Ingress about which Traefik says nothing.
struct IngressCheck {
  let ingress: Ingress
  let providers: IngressProviders
  let flags: TraefikFlags

  private var namespace: String { ingress.metadata.namespace }

  private func unserved(_ reason: String, fix: String) -> IngressProblem {
    IngressProblem(of: ingress, "is not served: \(reason)", fix: fix, isDropped: true)
  }

  /// For one that is not for muster's Traefik. Returns nil if another controller may serve it.
  func lackOfController(_ pass: ControllerPass) -> IngressProblem? {
    // Its address may be from the time when muster's Traefik served it.
    let label = IngressProviders.otherClassLabel
    if providers.isOn, ingress.metadata.labels[label] == IngressProviders.unconfirmed,
      !ingress.isSolver
    {
      return IngressProblem(
        of: ingress,
        "is not served by muster's Traefik, since it has the class \(quoted(ingress.className)). "
          + "If a second Traefik serves it, give it the label \(label)=true",
        fix: ingress.changeOfClass(to: IngressController.classes[0], kubectl: pass.kubectl))
    }
    guard ingress.status.loadBalancer.ingress.isEmpty else { return nil }
    if providers.classes.isEmpty {
      return unserved("the cluster has no ingress controller", fix: "muster enable ingress")
    }
    guard pass.cluster.setup.has(.ingress) else { return nil }
    guard providers.classes[ingress.className] != nil else {
      return unserved(
        "no controller has the class \(quoted(ingress.className))",
        fix: ingress.changeOfClass(to: IngressController.classes[0], kubectl: pass.kubectl))
    }
    guard ingress.className == IngressProviders.nginxClass else { return nil }
    return IngressProblem(
      of: ingress, "has no address from the controller that has the class nginx",
      fix: "if that controller is gone: \(pass.kubectl) delete ingressclass nginx")
  }

  func lackOfClass(_ provider: IngressProvider, _ pass: ControllerPass) -> IngressProblem? {
    guard provider == .standard, ingress.hasUnreadClass else { return nil }
    return unserved(
      "Traefik takes the class \(quoted(ingress.className)) only from ingressClassName",
      fix: ingress.changeOfClass(to: ingress.className, kubectl: pass.kubectl))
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
    return IngressProblem(
      of: ingress, "\(effect): \(first.reason)", fix: first.fix, isDropped: provider == .standard)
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
      ? (TraefikFlags.nginx + "disablesvcexternalname", false)
      : ("providers.kubernetesingress.allowexternalnameservices", true)
    if service.spec.type == "ExternalName", flags.isOn(flag.0) != flag.1 {
      let fix = "muster set \(SettingKey.traefik)\(flag.0)=\(flag.1)"
      return ("\(target.name) is an ExternalName Service", "if you trust all namespaces: \(fix)")
    }
    let hasPort = service.spec.ports.contains {
      $0.port == target.port?.number || !$0.name.isEmpty && $0.name == target.port?.name
    }
    guard !hasPort, provider == .standard || service.spec.type != "ExternalName" else { return nil }
    return ("the Service \(target.name) lacks the port that it names", edit)
  }

  func problem(with omission: NginxOmission, _ pass: ControllerPass) -> IngressProblem {
    switch omission {
    case .snippet(let annotation):
      return unserved(
        "it has a \(annotation)",
        fix:
          "if it keeps nobody out, remove it: \(pass.command("annotate", ingress)) \(annotation)-")
    case .pathType(let rule, let index):
      let path = ingress.spec.rules[rule].paths[index]
      let field = "/spec/rules/\(rule)/http/paths/\(index)/pathType"
      let patch = #"[{"op":"replace","path":"\#(field)","value":"\#(Ingress.freeType)"}]"#
      return unserved(
        "its path \(quoted(path.path)) is a pattern, and has the type \(path.pathType)",
        fix: "\(pass.command("patch", ingress)) --type json -p '\(patch)'")
    }
  }

  /// Returns what works on other clusters, and what a provider passes over in silence.
  func ignoredFields(of provider: IngressProvider, _ pass: ControllerPass) -> IngressProblem? {
    func ignored(_ field: String, fix: String) -> IngressProblem {
      IngressProblem(of: ingress, "is served without its \(field)", fix: fix)
    }
    let keys = IgnoredAnnotations.of(ingress, with: provider)
    if !keys.isEmpty {
      let names =
        keys.prefix(1) + keys.dropFirst().map { String($0.trimmingPrefix(Ingress.nginxPrefix)) }
      return ignored(
        "annotation\(keys.count > 1 ? "s" : "") \(joinedList(Array(names), "and"))",
        fix: cure(forIgnored: keys, pass))
    }
    guard provider == .standard else { return ignoredRedirect(pass) }
    let edit = pass.command("edit", ingress)
    if ingress[router: "tls.certresolver"] != nil,
      !flags.hasAny(beginningWith: "certificatesresolvers."),
      ingress.spec.tls.allSatisfy(\.secretName.isEmpty)
    {
      return ignored("certresolver", fix: "set acme.email, and give its tls a secretName: \(edit)")
    }
    guard ingress.spec.defaultBackend != nil, !ingress.spec.rules.isEmpty else { return nil }
    return ignored("defaultBackend", fix: "replace that by a path /: \(edit)")
  }

  /// The provider for nginx redirects by itself, and only its own annotations change that.
  private func ignoredRedirect(_ pass: ControllerPass) -> IngressProblem? {
    let key = Ingress.redirectAnnotation
    let redirects = ingress.redirectsWithNginx
    guard let wish = ingress.metadata.annotations[key].flatMap(TypedValue.truth), wish != redirects
    else { return nil }
    let changes = ["ssl-redirect", "force-ssl-redirect"].map {
      "\(Ingress.nginxPrefix)\($0)=\(wish)"
    }
    return IngressProblem(
      of: ingress, "is served without its annotation \(key)",
      fix: "\(pass.command("annotate", ingress)) --overwrite \(changes.joined(separator: " "))")
  }

  private func cure(forIgnored keys: [String], _ pass: ControllerPass) -> String {
    // More would make the advice too long. The next notice has the others.
    let removals = keys.prefix(5).map { $0 + "-" }.joined(separator: " ")
    return "do without that, or use what its class follows. Then: "
      + "\(pass.command("annotate", ingress)) \(removals)"
  }
}
