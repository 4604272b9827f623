import Basics
import FeatureKit
import Kubernetes
import Membership
import NodeKit
import Platform
import Rules

/// Reads the routes and the log of Traefik's pods, through the API server.
struct TraefikReader {
  private static let namespace = "kube-system"
  /// The pods that are tried for one reading.
  private static let attempts = 3
  /// Traefik repeats its errors after each change, so the end of its log has them.
  private static let logLines = 2000

  private let agent: any NodeAccess

  init(_ agent: any NodeAccess) { self.agent = agent }

  /// This node's own pod comes first, since no NetworkPolicy stands between the two.
  func routes(ofOneOf pods: [NodeID: String], at path: String) async -> IngressErrand.Answer {
    let own = agent.file.nodeID.flatMap { pods[$0] }
    let others = pods.values.filter { $0 != own }.sorted()
    var reason = "it has no pod"
    for pod in ([own].compactMap(\.self) + others).prefix(Self.attempts) {
      do {
        let answer = try await agent.kubernetes.read(
          "proxy" + path, ofPod: "\(pod):\(TraefikAPI.port)", in: Self.namespace,
          parameters: ["per_page": "1000000"])
        // The controller reports an answer without routes as one in an unknown form.
        let list = (try? JSON.decode([JSONValue].self, answer)) ?? []
        return .routes(list.map(TraefikRoute.init), pod: pod)
      } catch {
        reason = "\(pod): \(error)".replacing(path, with: "/...")
      }
    }
    return .noAnswer(reason)
  }

  func log(of pod: String) async -> IngressErrand.Answer {
    let text: String
    do {
      let answer = try await agent.kubernetes.read(
        "log", ofPod: pod, in: Self.namespace,
        parameters: ["container": "traefik", "tailLines": "\(Self.logLines)"])
      text = String(decoding: answer, as: UTF8.self)
    } catch {
      return .noAnswer("\(error)")
    }
    var log = TraefikLog()
    for line in text.split(separator: "\n") {
      // A line that is no JSON has the default format.
      if line.hasPrefix("{"), let entry = try? JSON.decode(JSONValue.self, Array(line.utf8)) {
        log.add(entry: entry)
      } else {
        log.add(line: line)
      }
    }
    return .log(log)
  }
}
