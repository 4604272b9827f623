import AddOnControllers
import ControllerKit
import KubernetesObjects
import PlainText

/// Keeps out the Ingresses whose protection Traefik would ignore.
enum IngressGuard {
  private static let policyName = "muster-ingress-guard"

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
  static func list(_ texts: [String]) -> String {
    "[\(texts.map { "'\($0)'" }.joined(separator: ", "))]"
  }

  /// Returns a condition that holds if the Ingress has one of some protections.
  static func hasAny(of keys: [String]) -> String {
    "\(list(keys)).exists(key, \(restricts("variables.given")))"
  }

  /// Returns a condition that holds if the annotation `key` in a map keeps somebody out.
  private static func restricts(_ map: String) -> String {
    let everybody = IngressProtection.everybody.replacing(".", with: "[.]")
    return
      "key in \(map) && \(map)[key] != '' && !(key in \(list(IngressProtection.allowLists)) && "
      + "\(map)[key].matches('(^|,) *\(everybody) *(,|$)'))"
  }

  /// Has the API server refuse such an Ingress, so that it is not served even for a moment.
  static func keepPolicy(
    _ objects: AddOnObjects, _ providers: IngressProviders, adding validations: [JSONValue],
    _ pass: inout ControllerPass
  ) {
    let nginx = providers.nginxClasses
    let variables: KeyValuePairs = [
      "given": "object.metadata.?annotations.orValue({})",
      "earlier": "oldObject.metadata.?annotations.orValue({})",
      "kind":
        "object.spec.?ingressClassName.orValue("
        + "variables.given[?'\(Ingress.classAnnotation)'].orValue(''))",
      "suspects":
        "variables.kind in \(list(providers.standardClasses + [""])) ? "
        + "\(list(IngressProtection.ignored(by: .standard))) : "
        + "variables.kind in \(list(nginx)) ? \(list(IngressProtection.ignored(by: .nginx))) : []",
      "ignored":
        "variables.suspects.filter(key, \(restricts("variables.given")))",
    ]
    // One that exists already can still lose a finalizer, or one such annotation after another.
    let isNoWorse =
      "oldObject != null && oldObject.spec == object.spec && variables.ignored.all(key, "
      + "\(restricts("variables.earlier")))"
    let ofNginx = IngressProtection.ofNginx
    let ofTraefik = IngressProtection.ofTraefik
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
    let refusal: JSONValue = [
      "expression": "size(variables.ignored) == 0 || \(isNoWorse)",
      "messageExpression": .string(message),
    ]
    let spec: JSONValue = [
      "matchConstraints": ["resourceRules": [rule]],
      "variables": .array(variables.map { ["name": .string($0), "expression": .string($1)] }),
      "validations": .array([refusal] + validations),
    ]
    objects.keep(Kinds.AdmissionPolicy.self, named: policyName, ["spec": spec], &pass)
    objects.keep(
      Kinds.AdmissionPolicyBinding.self, named: policyName,
      ["spec": ["policyName": .string(policyName), "validationActions": ["Deny"]]], &pass)
  }
}
