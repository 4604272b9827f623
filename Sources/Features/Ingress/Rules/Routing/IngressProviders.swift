import Basics
import Membership
import Projections

/// Which of Traefik's providers the cluster needs, beside the one for Ingresses.
struct IngressProviders {
  static let nginxClass = "nginx"
  static let nginxController = "traefik.io/ingress-nginx"
  static let standardController = "traefik.io/ingress-controller"
  static let gatewayController = "traefik.io/gateway-controller"
  /// Traefik takes every class of its controller, but no Ingress with this label.
  static let otherClassLabel = "muster/other-class"
  /// muster gives the label this value. With any other, the owner has confirmed it.
  static let unconfirmed = "unconfirmed"
  static let middlewareDefinitions =
    "https://raw.githubusercontent.com/traefik/traefik/v3.7/docs/content/reference/"
    + "dynamic-configuration/kubernetes-crd-definition-v1.yml"
  private static let gatewayDefinitions =
    "https://github.com/kubernetes-sigs/gateway-api/releases/download/v1.5.1/standard-install.yaml"
  private static let gatewayGroup = "gateway.networking.k8s.io"
  /// A provider serves nothing while one of its kinds is missing.
  static let gatewayKinds = [
    "gatewayclasses", "gateways", "httproutes", "grpcroutes", "tlsroutes", "referencegrants",
    "backendtlspolicies",
  ]
  static let traefikKinds = [
    "middlewares", "middlewaretcps", "ingressroutes", "ingressroutetcps", "ingressrouteudps",
    "traefikservices", "tlsoptions", "tlsstores", "serverstransports", "serverstransporttcps",
  ]

  let isOn: Bool
  let classes: ObjectList<Manifest<Kinds.IngressClass>>
  private var definitions = ObjectList<CustomResourceDefinition>()
  private var hasNginxRival = false
  /// The class `nginx` comes with the first Ingress that names it, and then stays. Until then,
  /// ingress-nginx can be installed as on any cluster.
  private(set) var hasNginx = false

  /// Returns nil while the objects are not known.
  init?(isWanted: Bool, _ pass: inout ControllerPass) {
    isOn = isWanted
    guard let classes = pass.list(Manifest<Kinds.IngressClass>.all) else { return nil }
    self.classes = classes
    guard isWanted else { return }
    let known = pass.list(CustomResourceDefinition.all)
    guard let ingresses = pass.list(Ingress.all), let known else { return nil }
    definitions = known
    hasNginxRival = classes.contains(where: Self.isNginxRival)
    hasNginx =
      !hasNginxRival
      && (classes[Self.nginxClass] != nil
        || ingresses.unsorted.contains { $0.className == Self.nginxClass && !$0.isOwnRoute })
  }

  /// Returns whether a class belongs to an ingress-nginx of the operator's.
  static func isNginxRival(_ other: Manifest<Kinds.IngressClass>) -> Bool {
    !other.metadata.isManaged
      && (other.fullName == nginxClass
        || other.body["spec"]["controller"] == "k8s.io/ingress-nginx")
  }

  /// The classes that the provider for nginx serves, or would serve.
  var nginxClasses: [String] { hasNginxRival ? [] : [Self.nginxClass] }

  func has(_ definition: String) -> Bool { definitions[definition]?.metadata.isEnding == false }

  var hasMiddlewares: Bool { Self.traefikKinds.allSatisfy { has("\($0).traefik.io") } }

  /// Releases before 1.5 have some of the kinds in older versions only.
  var hasGateways: Bool {
    let bundle =
      definitions["tlsroutes.\(Self.gatewayGroup)"]?.metadata.annotations[
        "\(Self.gatewayGroup)/bundle-version"] ?? ""
    let isOld = ["v0.", "v1.0.", "v1.1.", "v1.2.", "v1.3.", "v1.4."].contains(
      where: bundle.hasPrefix)
    return !isOld && Self.gatewayKinds.allSatisfy { has("\($0).\(Self.gatewayGroup)") }
  }

  /// The classes of the standard provider, unless another controller has one.
  var standardClasses: [String] {
    IngressController.classes.filter { classes[$0] == nil || isOfTraefik($0) }.sorted()
  }

  private func isOfTraefik(_ className: String) -> Bool {
    classes[className]?.body["spec"]["controller"].text == Self.standardController
  }

  /// Keeps Traefik from the Ingresses that are meant for a second Traefik.
  func markOtherClasses(among all: ObjectList<Ingress>, _ pass: inout ControllerPass) {
    for ingress in all.unsorted where isOn {
      let name = ingress.className
      let isOurs = provider(of: ingress) != nil
      guard isOurs || isOfTraefik(name),
        isOurs == (ingress.metadata.labels[Self.otherClassLabel] != nil)
      else { continue }
      pass.update(ingress, to: "label the Ingress \(ingress.fullName) by its class") {
        $0.metadata.labels[Self.otherClassLabel] = isOurs ? nil : Self.unconfirmed
      }
    }
  }

  /// Returns nil for an Ingress that is not for muster's Traefik.
  func provider(of ingress: Ingress) -> IngressProvider? {
    guard isOn else { return nil }
    if ingress.className.isEmpty || standardClasses.contains(ingress.className) { return .standard }
    return hasNginx && ingress.className == Self.nginxClass ? .nginx : nil
  }

  /// Keeps their classes and rights.
  func keepObjects(_ objects: AddOnObjects, _ pass: inout ControllerPass) {
    let reading: JSONValue = ["get", "list", "watch"]
    func names(_ kinds: [String], _ suffix: String = "") -> JSONValue {
      .array(kinds.map { .string($0 + suffix) })
    }
    let core = AddOnObjects.rule(reading, on: ["configmaps", "namespaces"])
    objects.keepRights(for: "nginx", if: hasNginx, rules: [core], &pass)
    objects.only(if: hasNginx).keep(
      Kinds.IngressClass.self, named: Self.nginxClass,
      ["spec": ["controller": .string(Self.nginxController)]], &pass)
    objects.keepRights(
      for: "middlewares", if: hasMiddlewares,
      rules: [core, AddOnObjects.rule(reading, on: names(Self.traefikKinds), in: "traefik.io")],
      &pass)
    let group = JSONValue.string(Self.gatewayGroup)
    let kinds = Self.gatewayKinds + ["tcproutes"]
    let rules: JSONValue = [
      core, AddOnObjects.rule(reading, on: names(kinds), in: group),
      AddOnObjects.rule(["update"], on: names(kinds, "/status"), in: group),
    ]
    objects.keepRights(for: "gateways", if: hasGateways, rules: rules, &pass)
    keepGatewayClass(objects, &pass)
  }

  private func keepGatewayClass(_ objects: AddOnObjects, _ pass: inout ControllerPass) {
    let definition = "gatewayclasses.\(Self.gatewayGroup)"
    guard pass.list(CustomResourceDefinition.all)?[definition] != nil else { return }
    guard hasGateways || !isOn else {
      // Another controller may be content with the definitions as they are.
      guard
        pass.listIfKnown(Manifest<Kinds.GatewayClass>.all)?.contains(where: {
          !$0.body["spec"]["controllerName"].text.hasPrefix("traefik.io/")
        }) != true
      else { return }
      return pass.alerts.append(
        Alert(
          ConditionID("gateway-api", kind: Alert.ingress),
          text: "the ingress serves no Gateway, since it needs Gateway API 1.5 or later",
          fix: "\(pass.kubectl) apply --server-side -f \(Self.gatewayDefinitions)"))
    }
    objects.keep(
      Kinds.GatewayClass.self, named: "traefik",
      ["spec": ["controllerName": .string(Self.gatewayController)]], &pass)
  }
}
