import Basics
import Rules

/// A pod, as far as it tells how long it may stand still before its kubelet restarts it.
struct ProbedPod: APIObject {
  struct Spec: Codable, Equatable {
    var containers: [Container]?
    var initContainers: [Container]?
    var volumes: [JSONValue]?
  }

  struct Container: Codable, Equatable {
    var livenessProbe: Probe?
  }

  /// The API server fills in all of these.
  struct Probe: Codable, Equatable {
    var periodSeconds: Int32
    var timeoutSeconds: Int32
    var failureThreshold: Int32
  }

  static let kind = Pod.kind

  var metadata = ObjectMetadata()
  var spec: Spec?

  /// Returns the longest pause in which no probe can fail often enough; nil if it has none of them,
  /// or none of the claims.
  func longestPause(for claims: [String]) -> Duration? {
    let own = (spec?.volumes ?? []).map {
      "\(metadata.namespace)/\($0["persistentVolumeClaim"]["claimName"].text)"
    }
    guard own.contains(where: claims.contains) else { return nil }
    let probes = ((spec?.containers ?? []) + (spec?.initContainers ?? [])).compactMap(
      \.livenessProbe)
    return probes.map { probe -> Duration in
      .seconds(probe.periodSeconds) * (Int(probe.failureThreshold) - 1)
        + .seconds(probe.timeoutSeconds)
    }.min()
  }
}
