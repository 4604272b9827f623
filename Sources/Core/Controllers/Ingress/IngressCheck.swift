import KubernetesObjects
import Membership

/// Finds out why an Ingress is not served as it is written.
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

  /// Returns why Traefik leaves out the Ingress, or one of its paths.
  func lackOfRoute(_ provider: IngressProviders.Provider, _ pass: inout ControllerPass)
    -> IngressProblem?
  {
    if provider == .standard, let problem = missingMiddleware(&pass) ?? ignoredField(pass) {
      return problem
    }
    if provider == .nginx, let problem = ignoredByNginx(pass) { return problem }
    guard let services = pass.list(Service.all) else { return nil }
    let edit = pass.command("edit", ingress)
    for backend in ingress.spec.rules.flatMap(\.paths).map(\.backend)
      + [ingress.spec.defaultBackend].compactMap(\.self)
    {
      guard let target = backend.service else {
        return unserved("a backend is no Service", fix: edit)
      }
      guard let service = services["\(namespace)/\(target.name)"] else {
        return unserved("there is no Service \(target.name)", fix: "create it, or: \(edit)")
      }
      let flag =
        provider == .nginx
        ? ("providers.kubernetesingressnginx.disablesvcexternalname", false)
        : ("providers.kubernetesingress.allowexternalnameservices", true)
      if service.spec.type == "ExternalName", let fix = commandToSet(flag.0, flag.1, pass) {
        return unserved(
          "\(target.name) is an ExternalName Service", fix: "if you trust all namespaces: \(fix)")
      }
      let hasPort = service.spec.ports.contains {
        $0.port == target.port?.number || !$0.name.isEmpty && $0.name == target.port?.name
      }
      if !hasPort, provider == .standard || service.spec.type != "ExternalName" {
        return unserved("the Service \(target.name) lacks the port that it names", fix: edit)
      }
    }
    return nil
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

  private func ignoredByNginx(_ pass: ControllerPass) -> IngressProblem? {
    let paths = ingress.spec.rules.flatMap(\.paths).map(\.path)
    if let path = paths.first(where: { path in
      IngressGuard.lookarounds.contains { path.contains($0) }
    }) {
      return unserved(
        "Traefik knows no lookahead or lookbehind, as in \(quoted(path))",
        fix: "give the exception a rule of its own: \(pass.command("edit", ingress))")
    }
    guard ingress.isOn(nginx: "enable-modsecurity") else { return nil }
    return IngressProblem(
      of: ingress, "is served without ModSecurity, which Traefik lacks",
      fix: "\(pass.command("annotate", ingress)) \(Ingress.nginxPrefix)enable-modsecurity-")
  }

  private func missingMiddleware(_ pass: inout ControllerPass) -> IngressProblem? {
    let named = (ingress[router: "middlewares"].map(TypedValue.items) ?? []).filter { !$0.isEmpty }
    guard let missing = named.first(where: { !exists($0, &pass) }) else { return nil }
    let fix =
      providers.hasMiddlewares
      ? "name it as NAMESPACE-NAME@kubernetescrd. See: \(pass.kubectl) get middlewares -A"
      : "\(pass.kubectl) apply -f \(IngressProviders.middlewareDefinitions)"
    return unserved("there is no middleware \(quoted(missing))", fix: fix)
  }

  private func exists(_ middleware: String, _ pass: inout ControllerPass) -> Bool {
    guard !middleware.hasSuffix("@file") else {
      // The operator may have added files to that ConfigMap.
      let maps = pass.list(
        ConfigMap.named(IngressController.objectName, in: AddOnObjects.namespace))
      let name = middleware.prefix { $0 != "@" }
      let files = maps?.map(\.data.values) ?? []
      return files.joined().contains { $0.contains("\(name):") || $0.contains(".\(name).") }
    }
    guard providers.hasMiddlewares, let all = pass.list(Manifest<Kinds.Middleware>.all) else {
      return false
    }
    // Traefik's options choose what stands between the namespace and the name.
    func words(_ name: String) -> [Substring] { name.split { "/.-_".contains($0) } }
    return all.names.contains { words($0 + "@kubernetescrd") == words(middleware) }
  }

  /// Returns nil if Traefik's flag has that value already.
  private func commandToSet(_ flag: String, _ value: Bool, _ pass: ControllerPass) -> String? {
    let chosen = TraefikPod.chosenFlags(in: pass.cluster.setup)[flag]?.value
    return chosen.flatMap(TypedValue.truth) == value
      ? nil : "muster set \(SettingKey.traefik)\(flag)=\(value)"
  }

  /// Returns what works on other clusters, and what the standard provider passes over.
  private func ignoredField(_ pass: ControllerPass) -> IngressProblem? {
    func ignored(_ field: String, fix: String) -> IngressProblem {
      IngressProblem(of: ingress, "is served without its \(field)", fix: fix)
    }
    func hasFlag(_ prefix: String) -> Bool {
      TraefikPod.chosenFlags(in: pass.cluster.setup).keys.contains {
        $0.hasPrefix(prefix.lowercased())
      }
    }
    let edit = pass.command("edit", ingress)
    if !ingress.entryPoints.contains(where: {
      Ingress.usualEntryPoints.contains($0) || hasFlag("entrypoints.\($0).")
    }) {
      return unserved("Traefik has none of its entry points", fix: "name web or websecure: \(edit)")
    }
    let routing = ["rewrite-target", "use-regex", "backend-protocol", "ssl-passthrough"]
    if let name = routing.first(where: { ![nil, "false", "HTTP"].contains(ingress[nginx: $0]) }) {
      return ignored(
        "annotation \(Ingress.nginxPrefix + name)",
        fix: changeOfClass(to: IngressProviders.nginxClass, pass))
    }
    if ingress[router: "tls.certresolver"] != nil, !hasFlag("certificatesresolvers."),
      ingress.spec.tls.allSatisfy(\.secretName.isEmpty)
    {
      return ignored("certresolver", fix: "set acme.email, and give its tls a secretName: \(edit)")
    }
    guard ingress.spec.defaultBackend != nil, !ingress.spec.rules.isEmpty else { return nil }
    return ignored("defaultBackend", fix: "replace that by a path /: \(edit)")
  }
}
