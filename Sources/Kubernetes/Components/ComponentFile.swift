import Membership
import NodeKit

/// A file that muster makes for components.
enum ComponentFile: Hashable, Sendable {
  /// The certificates by which those of an issuer are verified.
  case ca(CertificateKind.Issuer)
  /// The one certificate of the Kubernetes CA that signs.
  case signer
  case serviceAccountKey, serviceAccountPublicKey
  case certificate(CertificateKind)
  case kubeconfig(Component)
  case kubeletConfiguration
  case encryption, authentication, auditPolicy
  case runtimeConfiguration, dnsConfiguration
  /// The resolv.conf for pods that use the machine's DNS.
  case resolver
  /// The machine's resolv.conf without the search domains that have a wildcard.
  case filteredResolver
  /// Tells the other users of the disks how much the kubelet keeps free.
  case diskReserve

  /// The files that a worker has, too.
  static let ofEveryRole: [ComponentFile] = [
    .ca(.kubernetes), .certificate(.node), .certificate(.kubelet), .kubeconfig(.kubelet),
    .kubeconfig(.proxy), .kubeconfig(.dns), .kubeletConfiguration, .runtimeConfiguration,
    .dnsConfiguration, .resolver, .filteredResolver, .diskReserve,
  ]

  func path(in directory: DataDirectory) -> String {
    let name =
      switch self {
      case .ca(let issuer): "\(issuer.rawValue)-ca.crt"
      case .signer: "signer.crt"
      case .serviceAccountKey: "service-account.key"
      case .serviceAccountPublicKey: "service-account.pub"
      case .certificate(let kind): "\(kind.rawValue).pem"
      case .kubeconfig(let component): "\(component.rawValue).conf"
      case .kubeletConfiguration: "kubelet.yaml"
      case .encryption: "encryption.yaml"
      case .authentication: "authentication.yaml"
      case .auditPolicy: "audit-policy.yaml"
      case .runtimeConfiguration: "containerd.toml"
      case .dnsConfiguration: "Corefile"
      case .resolver: "resolv.conf"
      case .filteredResolver: "filtered-resolv.conf"
      case .diskReserve: DataDirectory.diskReserveFile
      }
    return "\(Self.root(in: directory))/\(name)"
  }

  /// The directory of all these files. It belongs to one cluster.
  static func root(in directory: DataDirectory) -> String { directory.components + "/cluster" }
}
