package import ControllerKit

/// The controllers of the small add-ons, and the one that watches admission webhooks.
package let addOnControllers: [any Controller] = [
  DNSController(),
  NetworkPolicyController(),
  MetricsServerController(),
  WebhookController(),
]
