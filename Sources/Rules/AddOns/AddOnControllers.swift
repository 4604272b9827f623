/// The controllers of DNS, NetworkPolicies and metrics-server.
package let addOnControllers: [any Controller] = [
  DNSController(),
  NetworkPolicyController(),
  MetricsServerController(),
]
