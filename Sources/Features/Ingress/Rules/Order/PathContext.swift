import Basics

/// What the route of a path depends on, beside its own Ingress.
struct PathContext {
  private static let strictFlag = "providers.kubernetesingress.strictprefixmatching"
  /// Above the fixed text in the conditions of a canary.
  private static let canaryOverhead = 120

  /// Whether prefixes of the standard provider are strict. It has both values while pods differ.
  private(set) var strictness: Set<Bool>
  /// One rewrite turns all prefixes of the class `nginx` on its host into regular expressions.
  private(set) var patternHosts: Set<String> = []
  /// By namespace and Service. Traefik adds a canary to every path that leads to its main Service.
  private var canaryLengths: [[String]: Int] = [:]
  private var knownEntryPoints = Set(Ingress.usualEntryPoints)

  /// - Parameters:
  ///   - nginx: the Ingresses of that class.
  ///   - arguments: those of each of Traefik's pods, and of their template.
  init(nginx: [Ingress], arguments: [[String]], flags: TraefikFlags) {
    strictness = [flags.isOn(Self.strictFlag) == true]
    for words in arguments {
      let strict = ["--\(Self.strictFlag)", "--\(Self.strictFlag)=true"]
      strictness.insert(words.contains { strict.contains($0.lowercased()) })
      for parts in words.map({ $0.split(separator: ".") })
      where parts.count > 2 && parts[0].lowercased() == "--entrypoints" {
        knownEntryPoints.insert(String(parts[1]))
      }
    }
    for ingress in nginx {
      if ingress.asksForPatterns { patternHosts.formUnion(ingress.spec.rules.map(\.host)) }
      let conditions = ["header", "header-value", "header-pattern", "cookie"]
        .compactMap { ingress[nginx: "canary-by-\($0)"] }
      guard ingress.isOn(nginx: "canary"), !conditions.isEmpty else { continue }
      // A rule can name a header twice, and escape each character of a pattern.
      let length = Self.canaryOverhead + 3 * conditions.joined().utf8.count
      let namespace = ingress.metadata.namespace
      let shared = Set(ingress.hostPaths(for: .nginx).map { [$0.host, $0.path.path] })
      for main in nginx where main.metadata.namespace == namespace {
        for place in main.hostPaths(for: .nginx)
        where shared.contains([place.host, place.path.path]) {
          let key = [namespace, place.path.backend.service?.name ?? ""]
          canaryLengths[key] = max(canaryLengths[key] ?? 0, length)
        }
      }
    }
  }

  /// Returns how much longer the rule of a canary may be than that of a path.
  func canaryLength(of path: Ingress.Path, in ingress: Ingress) -> Int {
    canaryLengths[[ingress.metadata.namespace, path.backend.service?.name ?? ""]] ?? 0
  }

  /// Returns the entry points that an Ingress is meant for. A name that Traefik lacks, like
  /// `https`, can stand for either of the usual ones.
  func entryPoints(of ingress: Ingress) -> Set<String> {
    let named = Set(ingress.entryPoints)
    return knownEntryPoints.isSuperset(of: named)
      ? named : knownEntryPoints.intersection(named).union(Ingress.usualEntryPoints)
  }
}
