package import ControllerKit

/// The controllers of rights, Nodes, and the pods and webhooks of machines that fail.
package let nodeControllers: [any Controller] = [
  AccessController(),
  TeamController(),
  NodeController(),
  FailoverController(),
  EndedPodController(),
  WebhookController(),
]
