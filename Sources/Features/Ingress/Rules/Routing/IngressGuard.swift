import Basics

/// Keeps out the Ingresses for which Traefik has no safe answer.
enum IngressGuard {
  private static let policyName = "muster-ingress-guard"
  /// The API server takes no expression of 100,000 characters. A denial closes what a host beyond
  /// this limit lets in.
  private static let hostListLimit = 80_000

  /// Returns the class with which an annotation works, along with the others of its Ingress; nil if
  /// there is none.
  static func className(for annotation: String, of ingress: Ingress) -> String? {
    if IngressProtection.ofNginx.contains(annotation),
      IngressProtection.ignoredAnnotation(of: ingress, by: .nginx) == nil
    {
      return IngressProviders.nginxClass
    }
    let fits =
      IngressProtection.ofTraefik.contains(annotation)
      && IngressProtection.ignoredAnnotation(of: ingress, by: .standard) == nil
    return fits ? IngressController.classes[0] : nil
  }

  /// Returns a list in the language of admission policies.
  private static func list(_ texts: [String]) -> String {
    "[\(texts.map { "'\($0)'" }.joined(separator: ", "))]"
  }

  /// Returns a condition that holds if the Ingress has one of some protections.
  private static func hasAny(of keys: [String]) -> String {
    "\(list(keys)).exists(key, \(restricts("variables.given")))"
  }

  /// Returns a condition that holds if the annotation `key` in a map keeps somebody out.
  private static func restricts(_ map: String) -> String {
    let everybody = IngressProtection.everybody.replacing(".", with: "[.]")
    let words = list(IngressProtection.restrictingWords)
    return
      "key in \(map) && \(map)[key] != '' && !(key in \(list(IngressProtection.allowLists)) && "
      + "\(map)[key].matches('(^|,) *\(everybody) *(,|$)')) && "
      + "(!(key in \(list(IngressProtection.snippets))) || "
      + "\(words).exists(word, \(map)[key].contains(word)))"
  }

  /// Has the API server refuse such an Ingress, so that it is not served even for a moment.
  static func keepPolicy(
    _ objects: AddOnObjects, _ providers: IngressProviders, _ tlsHosts: TLSHosts,
    _ pass: inout ControllerPass
  ) {
    let nginx = providers.nginxClasses
    let variables: KeyValuePairs = [
      "given": "object.metadata.?annotations.orValue({})",
      "earlier": "oldObject.metadata.?annotations.orValue({})",
      "kind":
        "object.spec.?ingressClassName.orValue("
        + "variables.given[?'\(Ingress.classAnnotation)'].orValue(''))",
      "isStandard": "variables.kind in \(list(providers.standardClasses + [""]))",
      "isNginx": "variables.kind in \(list(nginx))",
      "suspects":
        "variables.isStandard ? "
        + "\(list(IngressProtection.ignored(by: .standard))) : "
        + "variables.isNginx ? \(list(IngressProtection.ignored(by: .nginx))) : []",
      "ignored":
        "variables.suspects.filter(key, \(restricts("variables.given")))",
      "hosts": map(of: tlsHosts),
    ]
    let rule: JSONValue = [
      "apiGroups": ["networking.k8s.io"], "apiVersions": ["v1"],
      "operations": ["CREATE", "UPDATE"], "resources": ["ingresses"],
    ]
    let spec: JSONValue = [
      "matchConstraints": ["resourceRules": [rule]],
      "variables": .array(variables.map { ["name": .string($0), "expression": .string($1)] }),
      "validations": .array([ignoredProtection, lookaround, otherTLSOptions]),
    ]
    objects.keep(Kinds.AdmissionPolicy.self, named: policyName, ["spec": spec], &pass)
    objects.keep(
      Kinds.AdmissionPolicyBinding.self, named: policyName,
      ["spec": ["policyName": .string(policyName), "validationActions": ["Deny"]]], &pass)
  }

  /// muster's own routes follow from Ingresses that exist already.
  private static let isOwnRoute =
    "object.metadata.?labels[?'muster/purpose'].orValue('') == '\(IngressRouteController.purpose)'"

  private static var ignoredProtection: JSONValue {
    // One that exists already can still lose a finalizer, or one such annotation after another.
    let isNoWorse =
      "oldObject != null && oldObject.spec == object.spec && variables.ignored.all(key, "
      + "\(restricts("variables.earlier")))"
    let ofNginx = IngressProtection.ofNginx
    let ofTraefik = IngressProtection.ofTraefik
    let message =
      "'the annotation ' + variables.ignored[0] + ' has no effect with this class, so anybody '"
      + " + 'could reach what it protects. ' + (\(hasAny(of: ofNginx)) && \(hasAny(of: ofTraefik))"
      + " ? 'No class follows both the annotations of nginx and those of Traefik. Keep one kind' : "
      + "variables.ignored[0] in \(list(ofNginx)) ? "
      + "'Set ingressClassName: nginx' : variables.ignored[0] in \(list(ofTraefik)) ? "
      + "'Set ingressClassName: traefik' : "
      + "'Remove it if it keeps nobody out, or replace it with a middleware of Traefik')"
    return [
      "expression": "size(variables.ignored) == 0 || \(isNoWorse)",
      "messageExpression": .string(message),
    ]
  }

  /// No denial can stand in for a pattern that Traefik cannot compile.
  private static var lookaround: JSONValue {
    let isProtected =
      "(variables.isNginx && \(hasAny(of: IngressProtection.ofNginx + IngressProtection.snippets))"
      + " || variables.isStandard && \(hasAny(of: IngressProtection.ofTraefik)))"
    let hasLookaround =
      "object.spec.?rules.orValue([]).exists(rule, rule.?http.?paths.orValue([]).exists(path, "
      + "\(list(IngressProtection.lookarounds)).exists(text, "
      + "path.?path.orValue('').contains(text))))"
    let isUnchanged = "oldObject != null && oldObject.spec == object.spec"
    return [
      "expression": "!(\(isProtected) && \(hasLookaround)) || \(isUnchanged) || \(isOwnRoute)",
      "message": .string(
        "Traefik drops a path with a lookahead or lookbehind, so another rule would get its "
          + "requests without this protection. Protect the whole prefix, and give the exception "
          + "an Ingress of its own"),
    ]
  }

  /// Returns the TLS options in force by their hosts, in the language of admission policies.
  private static func map(of hosts: TLSHosts) -> String {
    let known = hosts.inForce.filter { host, options in
      HostName.fitsRule(host)
        && options.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "./@_-".contains($0)) }
    }
    var text = "'': ''"
    // The hosts with options come first.
    for (host, options) in known.sorted(by: { ($0.value, $0.key) > ($1.value, $1.key) })
    where text.utf8.count < hostListLimit {
      text += ", '\(host)': '\(options)'"
    }
    return "{\(text)}"
  }

  /// Refuses an Ingress that comes to a host with other TLS options than those in force. One that
  /// has the host already may change, so that all Ingresses of a host can get new options.
  private static var otherTLSOptions: JSONValue {
    func given(_ key: String, or fallback: String = "") -> String {
      "variables.given[?'\(key)'].orValue('\(fallback)')"
    }
    let router = Ingress.traefikPrefix + "router."
    let isSolver = "object.metadata.?labels[?'\(Ingress.solverLabel)'].hasValue()"
    let isSecure =
      "(variables.isNginx && \(given(Ingress.nginxPrefix + "canary")) != 'true' && "
      + "\(given(Ingress.nginxPrefix + "ssl-passthrough")) != 'true' || "
      + "variables.isStandard && !\(isSolver) && "
      + "\(given(router + "entrypoints", or: "websecure")).contains('websecure'))"
    let named = given(router + "tls.options")
    let own =
      "(!variables.isNginx ? (\(named) == 'default' ? '' : \(named)) : "
      + "\(given(Ingress.nginxPrefix + "auth-tls-secret")) == '' ? '' : "
      + "request.namespace + '/' + request.name)"
    let conflicts =
      "object.spec.?rules.orValue([]).filter(rule, has(rule.host) && has(rule.http) && "
      + "variables.hosts[?rule.host].orValue(\(own)) != \(own) && "
      + "(oldObject == null || !oldObject.spec.?rules.orValue([]).exists(old, "
      + "old.?host.orValue('') == rule.host)))"
    let message =
      "\(conflicts)[0].host + ' has routes with other client certificates or TLS options than this "
      + "Ingress, and Traefik would use none of them. ' + (\(isSolver) ? "
      + "'In the issuer, give the solver ingressClassName: traefik' : "
      + "'Put all paths of that host into one Ingress, or give all its Ingresses the same "
      + "router.tls.options, or give those without any router.entrypoints: web')"
    return [
      "expression": "!\(isSecure) || \(isOwnRoute) || size(\(conflicts)) == 0",
      "messageExpression": .string(message),
    ]
  }
}
