import Basics
import Membership

/// The names that Ingresses want in one Secret.
struct DesiredCertificate {
  let ingress: Ingress
  let secret: String
  var names: Set<String> = []
  /// The annotations `muster/retry`, whose change ends a back-off.
  var retries = ""

  var namespace: String { ingress.metadata.namespace }
  var fullName: String { "\(namespace)/\(secret)" }

  func problem(_ reason: String, for names: [String], fix: String) -> IngressProblem {
    IngressProblem(
      of: ingress, "has no new certificate for \(shortList(names)): \(reason)", fix: fix)
  }
}

/// Which certificates the Ingresses ask muster for, and which names each namespace may have.
struct DesiredCertificates {
  static let nameLimit = 100
  static let certManager = "certificates.cert-manager.io"

  private(set) var all: [DesiredCertificate] = []
  private(set) var problems: [IngressProblem] = []
  /// The namespaces with a route for each host, and for some host below each wildcard.
  private var serving: [String: Set<String>] = [:]
  private var servingBelow: [String: Set<String>] = [:]

  /// Returns nil while the objects are not known.
  init?(
    _ ingresses: ObjectList<Ingress>, _ providers: IngressProviders, _ pass: inout ControllerPass
  ) {
    let hasCertManager = providers.has(Self.certManager)
    let theirs = hasCertManager ? pass.list(Manifest<Kinds.Certificate>.all) : nil
    var taken = Set(
      theirs?.map { "\($0.metadata.namespace)/\($0.body["spec"]["secretName"].text)" } ?? [])
    var bySecret: [String: DesiredCertificate] = [:]
    for ingress in ingresses where !ingress.isOwnRoute {
      let namespace = ingress.metadata.namespace
      // An Ingress without paths and certificates only asks for a redirect.
      for rule in ingress.spec.rules
      where !rule.host.isEmpty && !(rule.paths.isEmpty && ingress.spec.tls.isEmpty) {
        note(rule.host, in: namespace)
      }
      guard providers.provider(of: ingress) != nil, !ingress.metadata.isEnding else { continue }
      guard !isLeftAlone(ingress, hasCertManager: hasCertManager, &pass) else {
        taken.formUnion(ingress.spec.tls.map { "\(namespace)/\($0.secretName)" })
        continue
      }
      for tls in ingress.spec.tls where !tls.secretName.isEmpty {
        var desired =
          bySecret.removeValue(forKey: "\(namespace)/\(tls.secretName)")
          ?? DesiredCertificate(ingress: ingress, secret: tls.secretName)
        let hosts = ingress.spec.rules.map(\.host).filter { !$0.isEmpty }
        desired.names.formUnion(tls.hosts.isEmpty ? hosts : tls.hosts)
        desired.retries += ingress.metadata.annotations["muster/retry"] ?? ""
        bySecret[desired.fullName] = desired
      }
    }
    noteOtherRoutes(providers, &pass)
    guard pass.isComplete else { return nil }
    all = bySecret.filter { !taken.contains($0.key) }.sorted { $0.key < $1.key }.map(\.value)
  }

  private mutating func isLeftAlone(
    _ ingress: Ingress, hasCertManager: Bool, _ pass: inout ControllerPass
  ) -> Bool {
    let annotations = ingress.metadata.annotations
    if annotations["muster/acme"].flatMap(TypedValue.truth) == false { return true }
    let marks = annotations.keys.filter { $0.hasPrefix("cert-manager.io/") }.sorted()
    guard !marks.isEmpty else {
      return hasCertManager && annotations["kubernetes.io/tls-acme"] == "true"
    }
    if !hasCertManager, !ingress.spec.tls.isEmpty {
      problems.append(
        IngressProblem(
          of: ingress, "leaves its certificate to cert-manager, which is not installed",
          fix:
            "\(pass.command("annotate", ingress)) \(marks.map { $0 + "-" }.joined(separator: " "))")
      )
    }
    return true
  }

  private mutating func noteOtherRoutes(_ providers: IngressProviders, _ pass: inout ControllerPass)
  {
    if providers.hasGateways, let routes = pass.list(Manifest<Kinds.HTTPRoute>.all) {
      for route in routes.unsorted {
        for host in route.body["spec"]["hostnames"].elements {
          note(host.text, in: route.metadata.namespace)
        }
      }
    }
    guard providers.hasMiddlewares, let routes = pass.list(Manifest<Kinds.IngressRoute>.all) else {
      return
    }
    for route in routes.unsorted {
      let words = route.body["spec"]["routes"].elements.flatMap {
        $0["match"].text.split { "`\"".contains($0) }
      }
      for (call, host) in zip(words, words.dropFirst()) where call.hasSuffix("Host(") {
        note(host.lowercased(), in: route.metadata.namespace)
      }
    }
  }

  private mutating func note(_ host: String, in namespace: String) {
    serving[host, default: []].insert(namespace)
    servingBelow[HostName.wildcard(above: host), default: []].insert(namespace)
  }

  /// Returns the namespaces whose visitors would accept a certificate with a name.
  func namespaces(serving name: String) -> Set<String> {
    if name.hasPrefix("*") { return servingBelow[name] ?? [] }
    return (serving[name] ?? []).union(serving[HostName.wildcard(above: name)] ?? [])
  }
}
