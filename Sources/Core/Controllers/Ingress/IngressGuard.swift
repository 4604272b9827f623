import KubernetesObjects

/// Finds the annotations that keep strangers out elsewhere, and that Traefik would ignore.
enum IngressGuard {
  private static let policyName = "muster-ingress-guard"
  /// The provider for the class `nginx` follows these, and the standard one does not.
  private static let ofNginx = [
    "auth-type", "auth-url", "auth-tls-secret", "whitelist-source-range", "allowlist-source-range",
  ].map { Ingress.nginxPrefix + $0 }
  private static let ofTraefik = ["router.middlewares", "router.tls.options"].map {
    Ingress.traefikPrefix + $0
  }
  private static let ofNeither =
    ["denylist-source-range", "auth-tls-match-cn"].map { Ingress.nginxPrefix + $0 }
    + [
      "ingress.kubernetes.io/auth-type", "ingress.kubernetes.io/auth-url",
      "ingress.kubernetes.io/whitelist-source-range",
      Ingress.traefikPrefix + "auth-type", Ingress.traefikPrefix + "whitelist-source-range",
      "nginx.org/basic-auth-secret",
      "haproxy.org/auth-type", "haproxy.org/allow-list",
    ]
  /// A snippet may have any rule. The provider for nginx serves no Ingress with one.
  static let snippets = ["configuration-snippet", "server-snippet", "auth-snippet"].map {
    Ingress.nginxPrefix + $0
  }

  /// nginx's patterns can have these, and Traefik drops a route with one.
  static let lookarounds = ["(?=", "(?!", "(?<=", "(?<!"]

  /// Returns the annotations that may keep strangers out, and the namespace in which they hold. It
  /// is empty for an Ingress without any.
  static func protection(of ingress: Ingress) -> [String: String] {
    let keys = ofNginx + snippets + ofTraefik + ofNeither
    let given = ingress.metadata.annotations.filter { !$0.value.isEmpty }
    guard keys.contains(where: given.keys.contains) else { return [:] }
    return given.filter { keys.contains($0.key) || $0.key.hasPrefix(Ingress.nginxPrefix + "auth-") }
      .merging(["namespace": ingress.metadata.namespace]) { given, _ in given }
  }

  private static func ignored(by provider: IngressProviders.Provider) -> [String] {
    (provider == .nginx ? ofTraefik : ofNginx + snippets) + ofNeither
  }

  /// Returns such an annotation of an Ingress; nil if it has none.
  static func ignoredAnnotation(of ingress: Ingress, by provider: IngressProviders.Provider)
    -> String?
  {
    ignored(by: provider).first { ingress.metadata.annotations[$0]?.isEmpty == false }
  }

  /// Returns the class with which an annotation works, along with the others of its Ingress; nil if
  /// there is none.
  static func className(for annotation: String, of ingress: Ingress) -> String? {
    if ofNginx.contains(annotation), ignoredAnnotation(of: ingress, by: .nginx) == nil {
      return IngressProviders.nginxClass
    }
    let fits =
      ofTraefik.contains(annotation) && ignoredAnnotation(of: ingress, by: .standard) == nil
    return fits ? IngressController.classes[0] : nil
  }

  /// Returns a list in the language of admission policies.
  private static func list(_ texts: [String]) -> String {
    "[\(texts.map { "'\($0)'" }.joined(separator: ", "))]"
  }

  /// Returns a condition that holds if the Ingress has one of some annotations.
  private static func hasAny(of keys: [String]) -> String {
    "\(list(keys)).exists(key, key in variables.given && variables.given[key] != '')"
  }

  /// No denial can stand in for a pattern that Traefik cannot compile.
  private static func patternValidation(for classes: [String]) -> JSONValue {
    let isProtected = "variables.kind in \(list(classes)) && \(hasAny(of: ofNginx + snippets))"
    let hasLookaround =
      "object.spec.?rules.orValue([]).exists(rule, rule.?http.?paths.orValue([]).exists(path, "
      + "\(list(lookarounds)).exists(text, path.?path.orValue('').contains(text))))"
    let isUnchanged = "oldObject != null && oldObject.spec == object.spec"
    return [
      "expression": "!(\(isProtected) && \(hasLookaround)) || \(isUnchanged)",
      "message": .string(
        "Traefik drops a path with a lookahead or lookbehind, so another rule would get its "
          + "requests without this protection. Protect the whole prefix, and give the exception "
          + "an Ingress of its own"),
    ]
  }

  /// Has the API server refuse such an Ingress, so that it is not served even for a moment.
  static func keepPolicy(
    _ objects: AddOnObjects, _ providers: IngressProviders, _ pass: inout ControllerPass
  ) {
    let nginx = providers.hasNginxRival ? [] : [IngressProviders.nginxClass]
    let variables: KeyValuePairs = [
      "given": "object.metadata.?annotations.orValue({})",
      "kind":
        "object.spec.?ingressClassName.orValue("
        + "variables.given[?'\(Ingress.classAnnotation)'].orValue(''))",
      "suspects":
        "variables.kind in \(list(providers.standardClasses + [""])) ? "
        + "\(list(ignored(by: .standard))) : "
        + "variables.kind in \(list(nginx)) ? \(list(ignored(by: .nginx))) : []",
      "ignored":
        "variables.suspects.filter(key, key in variables.given && variables.given[key] != '')",
    ]
    // One that exists already can still lose a finalizer, or one such annotation after another.
    let isNoWorse =
      "oldObject != null && oldObject.spec == object.spec && variables.ignored.all(key, "
      + "key in oldObject.metadata.?annotations.orValue({}))"
    let message =
      "'the annotation ' + variables.ignored[0] + ' has no effect with this class, so anybody '"
      + " + 'could reach the application. ' + (\(hasAny(of: ofNginx)) && \(hasAny(of: ofTraefik))"
      + " ? 'No class follows both the annotations of nginx and those of Traefik. Keep one kind' : "
      + "variables.ignored[0] in \(list(ofNginx)) ? "
      + "'Set ingressClassName: nginx' : variables.ignored[0] in \(list(ofTraefik)) ? "
      + "'Set ingressClassName: traefik' : 'Replace it with a middleware of Traefik')"
    let rule: JSONValue = [
      "apiGroups": ["networking.k8s.io"], "apiVersions": ["v1"],
      "operations": ["CREATE", "UPDATE"], "resources": ["ingresses"],
    ]
    let spec: JSONValue = [
      "matchConstraints": ["resourceRules": [rule]],
      "variables": .array(variables.map { ["name": .string($0), "expression": .string($1)] }),
      "validations": [
        [
          "expression": "size(variables.ignored) == 0 || \(isNoWorse)",
          "messageExpression": .string(message),
        ],
        patternValidation(for: nginx),
      ],
    ]
    objects.keep(Kinds.AdmissionPolicy.self, named: policyName, ["spec": spec], &pass)
    objects.keep(
      Kinds.AdmissionPolicyBinding.self, named: policyName,
      ["spec": ["policyName": .string(policyName), "validationActions": ["Deny"]]], &pass)
  }
}
