package import NodeKit
package import Transport

extension DataDirectory {
  /// Returns credentials with which this node may ask API servers whether they are ready; nil if
  /// it has none. A node that lacks the key of the CA uses its own certificate.
  package func readinessCredentials() -> ClientCredentials? {
    let issued = try? KubernetesCA.load(from: kubernetes)
      .issueClient(commonName: "muster", organizations: [])
    let new = issued.map { Array("\($0.certificatePEM)\n\($0.privateKeyPEM)".utf8) }
    guard let pem = new ?? (try? read(nodeCertificate)) else { return nil }
    return try? ClientCredentials(pem: pem)
  }
}
