import AddOnControllers
import ControllerKit
import KubernetesObjects
import Membership
import PlainText
import Projections

/// Which of Traefik's providers the cluster needs, beside the one for Ingresses.
struct IngressProviders {
  static let nginxClass = "nginx"
  static let nginxController = "traefik.io/ingress-nginx"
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

  /// False while a server of release 0.4.0 may lead, which would put its own pods back.
  let isCurrent: Bool
  /// True while a server of release 0.5.0 may lead, which would do the same.
  let hasFifthRelease: Bool
  /// Whether `ingress.ranks` is on, or an earlier server may lead, which would turn the ranks on.
  let hasRanks: Bool
  private let isOn: Bool
  let classes: ObjectList<Manifest<Kinds.IngressClass>>
  private var definitions = ObjectList<CustomResourceDefinition>()
  private var hasNginxRival = false
  /// The class `nginx` comes with the first Ingress that names it, and then stays. Until then,
  /// ingress-nginx can be installed as on any cluster.
  private(set) var hasNginx = false

  /// Returns nil while the objects are not known.
  init?(isWanted: Bool, _ pass: inout ControllerPass) {
    isCurrent = SettingTable.rows.ingressGuard.definition.obstacle(in: pass.cluster) == nil
    hasFifthRelease = pass.cluster.nodes.contains {
      $0.isActive && $0.isControlPlane && $0.record.reported.precedes("0.6.0")
    }
    hasRanks =
      pass.cluster.setup[\.ingressRanks]
      || SettingTable.rows.ingressRanks.definition.obstacle(in: pass.cluster) != nil
    isOn = isWanted
    guard let classes = pass.list(Manifest<Kinds.IngressClass>.all) else { return nil }
    self.classes = classes
    guard isWanted, isCurrent else { return }
    let known = pass.list(CustomResourceDefinition.all)
    guard let ingresses = pass.list(Ingress.all), let known else { return nil }
    definitions = known
    hasNginxRival = classes.contains {
      !$0.metadata.isManaged
        && ($0.fullName == Self.nginxClass
          || $0.body["spec"]["controller"] == "k8s.io/ingress-nginx")
    }
    hasNginx =
      !hasNginxRival
      && (classes[Self.nginxClass] != nil
        || ingresses.unsorted.contains { $0.className == Self.nginxClass && !$0.isOwnRoute })
  }

  /// Whether Traefik's pods have the API that muster asks.
  var hasAPI: Bool { isOn && isCurrent && !hasFifthRelease }

  /// Whether a protection that Traefik drops fails `health`. An older cluster keeps its verdict.
  var judgesProtection: Bool { !hasRanks }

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

  /// The classes of the standard provider. Operators may add their own.
  var standardClasses: [String] {
    let all = classes.filter { $0.body["spec"]["controller"] == "traefik.io/ingress-controller" }
    return Set(all.map(\.fullName) + IngressController.classes.filter { classes[$0] == nil })
      .sorted()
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
    guard isCurrent, pass.list(CustomResourceDefinition.all)?[definition] != nil else { return }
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
      ["spec": ["controllerName": "traefik.io/gateway-controller"]], &pass)
  }
}
