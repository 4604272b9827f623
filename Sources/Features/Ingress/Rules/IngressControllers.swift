/// The controllers of the ingress, its routes and its certificates.
package let ingressControllers: [any Controller] = [
  IngressController(),
  IngressRouteController(),
  CertificateController(),
]
