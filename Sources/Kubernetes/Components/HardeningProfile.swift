// What the setting `hardening` adds to the components. Flags of the operator override it.

import FoundationEssentials
import Membership

enum HardeningProfile {
  /// Lets anonymous requests reach nothing but the pages that proxies and load balancers ask.
  static let authentication = """
    apiVersion: apiserver.config.k8s.io/v1beta1
    kind: AuthenticationConfiguration
    anonymous:
      enabled: true
      conditions: [{path: /livez}, {path: /readyz}, {path: /healthz}]

    """

  /// Records who did what, without bodies. It leaves out what an idle cluster does all day, which
  /// would wear out a small disk. Components that act as a node count as the user `muster:node:ID`.
  static let auditPolicy = """
    apiVersion: audit.k8s.io/v1
    kind: Policy
    omitStages: [RequestReceived, ResponseStarted]
    rules:
    - level: None
      nonResourceURLs: ["/livez*", "/readyz*", "/healthz*", /version]
    - level: None
      resources:
      - {group: coordination.k8s.io, resources: [leases]}
      - {group: "", resources: [events, nodes/status]}
      - {group: events.k8s.io}
    - level: Metadata
      resources: [{group: "", resources: [secrets]}]
    - level: None
      verbs: [get, list, watch]
      users: [muster, system:apiserver, system:kube-controller-manager, system:kube-scheduler]
    - level: None
      verbs: [get, list, watch]
      userGroups: [system:serviceaccounts:kube-system]
    - level: None
      verbs: [get, list, watch]
      resources: [{group: "", resources: [nodes]}]
    - level: Metadata

    """

  /// Returns the lines for the kubelet's configuration.
  /// - Parameter endsPods: whether the kubelet ends the pods at a shutdown, which is for good.
  static func kubelet(for role: NodeRole, endsPods: Bool) -> String {
    // The control plane runs beside the pods, not as one of them.
    let reserved = min(1024, ProcessInfo.processInfo.physicalMemory >> 22)
    return (endsPods ? "shutdownGracePeriod: 30s\nshutdownGracePeriodCriticalPods: 10s\n" : "")
      + (role == .worker ? "" : "kubeReserved: {memory: \(reserved)Mi}\n")
  }
}
