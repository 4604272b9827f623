/// The controllers of rights, Nodes, and the pods, webhooks and sites that fail.
package let nodeControllers: [any Controller] = [
  AccessController(),
  TeamController(),
  NodeController(),
  FailoverController(),
  EndedPodController(),
  WebhookController(),
  SiteController(),
]
