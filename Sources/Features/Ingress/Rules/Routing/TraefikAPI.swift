import Basics
import Membership

/// Lets muster read Traefik's list of routes, and keeps the rest of Traefik's API from everybody.
///
/// The API shows the hashes of passwords, and any IngressRoute can lead to it once it is on. So it
/// answers only below a path that cannot be guessed: the UID of Traefik's account. muster's own
/// route leads to nothing but the list of routes.
package struct TraefikAPI {
  /// The port of the entry point `ping`, which no Service exposes.
  package static let port: Int = 8080

  private let key: String
  /// The operator's flags for the API, as for its dashboard. With any, muster adds none.
  private let chosen: [String: String]

  /// Returns nil until Traefik has its account.
  init?(_ pass: inout ControllerPass) {
    let query = Manifest<Kinds.ServiceAccount>.named(
      IngressController.objectName, in: AddOnObjects.namespace)
    guard let account = pass.list(query)?.first(where: { _ in true }) else { return nil }
    key = account.metadata.uid
    chosen = TraefikFlags(in: pass.cluster.setup).all
      .filter { $0.key == "api" || $0.key.hasPrefix("api.") }.mapValues(\.value)
  }

  /// Where muster asks. Another route on that entry point could see the request, so the path does
  /// not give the key away.
  var routesPath: String { "/\(JSONValue.string(key).fingerprint)/routes" }

  var isTurnedOff: Bool { chosen["api"].flatMap(TypedValue.truth) == false }

  var flags: [String: String] {
    chosen.isEmpty ? ["api.basepath": "/\(key)", "api.dashboard": "false"] : [:]
  }

  /// The lines of Traefik's file that follow its middlewares.
  var route: String {
    // Traefik refuses to start with any other character.
    let base = (flags["api.basepath"] ?? chosen["api.basepath"] ?? "").filter {
      $0.isASCII && ($0.isLetter || $0.isNumber || "/_.:~-".contains($0))
    }
    let target = (base + "/api/http/routers").split(separator: "/").joined(separator: "/")
    return """
          muster-routes: {replacePath: {path: '/\(target)'}}
        routers:
          muster-routes:
            entryPoints: [ping]
            rule: 'Path(`\(routesPath)`)'
            priority: \(OwnRoutes.highPriority)
            middlewares: [muster-routes]
            service: api@internal

      """
  }
}
