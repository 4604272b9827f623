// The Kubernetes CA in `kubernetes/`, which is separate from the nodes' identity. It signs only
// Kubernetes certificates. Its key is on control-plane nodes, and a joining node receives the CA
// with the answer to its join.

package import Basics
import FoundationEssentials
package import HummingbirdTLS
import Membership
import NIOCore
package import Platform
package import Transport

package struct KubernetesFiles: Sendable {
  let directory: DataDirectory

  package init(_ directory: DataDirectory) { self.directory = directory }

  private var certificate: String { directory.kubernetes + "/ca.crt" }
  private var key: String { directory.kubernetes + "/ca.key" }

  /// Returns certificate and key as PEM; nil if there is no CA here. `key` is nil on a worker.
  package func caPEM() throws -> (certificate: String, key: String?)? {
    guard let certificate = try directory.read(certificate) else { return nil }
    let key = try directory.read(key)
    return (
      String(decoding: certificate, as: UTF8.self),
      key.map { String(decoding: $0, as: UTF8.self) }
    )
  }

  /// Returns the CA, and creates it if there is none.
  package func ca() throws -> KubernetesCA {
    if try directory.read(certificate) == nil {
      let ca = try KubernetesCA.generate()
      try store(certificate: ca.certificatePEM, key: ca.privateKeyPEM)
    }
    return try KubernetesCA.load(from: directory.kubernetes)
  }

  /// Stores the CA from the join's answer. A worker gets no key.
  package func store(certificate text: String, key secret: String?) throws {
    if let secret {
      try directory.write(Array(secret.utf8), to: key)
    } else {
      try directory.remove(key)
    }
    try directory.write(Array(text.utf8), to: certificate)
  }

  /// Replaces the CA. After a crash between the steps, the key in the file has its certificate.
  package func replace(by ca: KubernetesCA) throws {
    let both = (try caPEM()?.certificate ?? "") + "\n" + ca.certificatePEM
    try directory.write(Array(both.utf8), to: certificate)
    try store(certificate: ca.certificatePEM, key: ca.privateKeyPEM)
  }

  /// Stores a CA in `identity.new`, so that the new identity and its CA take effect together.
  package func storeInNewIdentity(_ ca: KubernetesCA) throws(Failure) {
    for (name, text) in [("ca.key", ca.privateKeyPEM), ("ca.crt", ca.certificatePEM)] {
      try directory.write(Array(text.utf8), to: directory.newIdentity + "/kubernetes-\(name)")
    }
  }

  /// Moves a CA that came with this node's identity to `kubernetes/`.
  package func installPending() throws(Failure) {
    for (name, place) in [("ca.key", key), ("ca.crt", certificate)] {
      let file = directory.identity + "/kubernetes-\(name)"
      if directory.exists(file) { try directory.move(file, to: place) }
    }
  }

  /// Returns the TLS settings of the embedded API, with a new certificate for each start. TLS
  /// accepts any client certificate; each request is authorized separately, and refused with a
  /// message.
  package func serverTLS(addresses: [String]) throws -> TLSChannelConfiguration {
    let issued = try ca().issueServer(addresses: addresses)
    let chain = try NIOSSLCertificate.fromPEMBytes(Array(issued.certificatePEM.utf8))
    var configuration = TLSConfiguration.makeServerConfiguration(
      certificateChain: chain.map { .certificate($0) },
      privateKey: .privateKey(
        try NIOSSLPrivateKey(bytes: Array(issued.privateKeyPEM.utf8), format: .pem)))
    configuration.minimumTLSVersion = .tlsv12
    // Each proxy keeps a connection, for whose end a stop would otherwise wait five seconds.
    configuration.shutdownTimeout = TLSSettings.shutdownTimeout
    configuration.certificateVerification = .optionalVerification
    configuration.trustRoots = .certificates(chain)
    return TLSChannelConfiguration(
      tlsConfiguration: configuration,
      customVerificationCallback: { chain, promise in
        let digest = chain.first.flatMap { try? TLSSettings.keyDigest(of: $0) }
        promise.succeed(digest == nil ? .failed : .certificateVerified)
      })
  }

  /// Issues a certificate for clients of the datastore. Works without an agent.
  /// - Returns: PEM texts.
  /// - Throws: `Failure` if this is no control-plane node.
  package func datastoreCredentials() throws -> (
    ca: String, certificate: String, key: String
  ) {
    guard try caPEM()?.key != nil else {
      throw Failure(
        "\(directory.path) has no certificate authority: run the command on a server, "
          + "once its agent has started there for the first time")
    }
    let ca = try ca().datastoreCA()
    let issued = try ca.issueClient(commonName: "muster-datastore-client", organizations: [])
    return (ca.certificatePEM, issued.certificatePEM, issued.privateKeyPEM)
  }

  /// Removes the CA's key, the files of the settings and the backups that have both, from a node
  /// that is no control-plane node.
  package func removeKey() throws(Failure) {
    if directory.exists(key) { try directory.remove(key) }
    for tree in [directory.settingFiles, directory.localBackups] where directory.exists(tree) {
      try directory.removeTree(tree)
    }
  }

  package func remove() throws {
    guard directory.exists(directory.kubernetes) else { return }
    try removeKey()
    try directory.remove(certificate)
  }

  /// Writes the administrator's kubeconfig for the API server at that address. It keeps the client
  /// certificate in the file if this CA issued it.
  /// - Parameter isProxy: whether the address leads to API servers whose certificates lack it.
  package func writeKubeconfig(server: Address, isProxy: Bool = false) throws {
    let ca = try ca()
    let client =
      try clientOfKubeconfig(ca)
      ?? {
        let issued = try ca.issueClient(
          commonName: Self.administrator, organizations: [Self.masters])
        return (issued.certificatePEM, issued.privateKeyPEM)
      }()
    try writeKubeconfig(
      server: server, ca: ca.certificatePEM, name: isProxy ? "kubernetes" : nil,
      user: [
        Self.certificateField + Self.base64(client.certificate),
        Self.keyField + Self.base64(client.key),
      ])
  }

  /// Returns the text of this server's kubeconfig with a new key, and a certificate that ends.
  /// - Parameter user: nil for an administrator who needs no binding, and cannot be revoked.
  package func reissued(_ kubeconfig: String, for user: String?, until end: Timestamp) throws
    -> String
  {
    let issued = try ca().issueClient(
      commonName: user ?? Self.administrator, organizations: user == nil ? [Self.masters] : [],
      until: end)
    let fields = [
      Self.certificateField: issued.certificatePEM, Self.keyField: issued.privateKeyPEM,
    ]
    return kubeconfig.split(separator: "\n", omittingEmptySubsequences: false).map { line in
      let field = fields.first { line.contains($0.key) }
      return field.map { "    \($0.key)\(Self.base64($0.value))" } ?? String(line)
    }.joined(separator: "\n")
  }

  private static let administrator = "muster-admin"
  private static let masters = "system:masters"
  private static let certificateField = "client-certificate-data: "
  private static let keyField = "client-key-data: "

  /// Returns a decoded field of the kubeconfig; nil if it is missing.
  private func kubeconfigValue(_ field: String) -> String? {
    // An unreadable kubeconfig counts as missing, since the CA can issue another.
    guard let bytes = try? directory.read(directory.kubeconfig) else { return nil }
    return String(decoding: bytes, as: UTF8.self).split(separator: "\n").lazy.compactMap { line in
      line.firstRange(of: field).flatMap { Data(base64Encoded: String(line[$0.upperBound...])) }
    }.first.map { String(decoding: $0, as: UTF8.self) }
  }

  /// When the certificates here end, by name. Unreadable ones are left out.
  package var certificateEnds: [(name: String, end: Timestamp)] {
    let ca = try? caPEM()?.certificate
    let certificates = [
      ("kubernetes-ca", ca), ("kubeconfig", kubeconfigValue(Self.certificateField)),
    ]
    return certificates.compactMap { name, text in
      text.flatMap { try? CertificateDates.validity(ofPEM: $0).until }.map { (name, $0) }
    }
  }

  private func clientOfKubeconfig(
    _ ca: KubernetesCA
  ) -> (certificate: String, key: String)? {
    guard let certificate = kubeconfigValue(Self.certificateField),
      let key = kubeconfigValue(Self.keyField),
      ca.hasIssued(
        certificatePEM: certificate, privateKeyPEM: key, now: .now)
    else { return nil }
    return (certificate, key)
  }

  /// Writes a worker's kubeconfig, which uses the worker's own proxy and the node's key. That key
  /// is valid for as long as the node is a member. The file only names the key's path, so that
  /// printing it reveals no secret.
  /// - Parameter certificate: a file with another certificate and its key.
  package func writeWorkerKubeconfig(proxy: Address, certificate: String? = nil) throws {
    guard let ca = try caPEM()?.certificate else { return }
    try writeKubeconfig(
      server: proxy, ca: ca,
      // The servers' certificates do not contain every address of a proxy.
      name: "kubernetes",
      user: [
        "client-certificate: " + (certificate ?? directory.identity + "/node.crt"),
        "client-key: " + (certificate ?? directory.identity + "/node.key"),
      ])
  }

  private func writeKubeconfig(
    server: Address, ca: String, name: String?, user: [String]
  ) throws {
    let cluster =
      ["certificate-authority-data: \(Self.base64(ca))", "server: https://\(server)"]
      + (name.map { ["tls-server-name: \($0)"] } ?? [])
    let text = Self.kubeconfig(cluster: cluster, user: user)
    try directory.write(Array(text.utf8), to: directory.kubeconfig)
  }

  /// Returns a kubeconfig that needs no other file.
  /// - Parameter pem: a certificate and its key.
  package static func kubeconfig(server: Address, ca: String, pem: String) -> String {
    let start = pem.ranges(of: "-----BEGIN").last?.lowerBound ?? pem.endIndex
    return kubeconfig(
      cluster: ["certificate-authority-data: \(base64(ca))", "server: https://\(server)"],
      user: [
        certificateField + base64(String(pem[..<start])), keyField + base64(String(pem[start...])),
      ])
  }

  /// Returns a kubeconfig with these lines for its one cluster and its one user.
  package static func kubeconfig(cluster: [String], user: [String]) -> String {
    """
    apiVersion: v1
    kind: Config
    clusters:
    - name: muster
      cluster:
        \(cluster.joined(separator: "\n    "))
    contexts:
    - name: muster
      context:
        cluster: muster
        user: muster
    current-context: muster
    users:
    - name: muster
      user:
        \(user.joined(separator: "\n    "))

    """
  }

  private static func base64(_ text: String) -> String {
    Data(text.utf8).base64EncodedString()
  }
}

extension KubernetesFiles {
  /// Returns one of muster's kubeconfigs with the cluster's floating address, or else with a
  /// further context for each API server.
  /// - Parameters:
  ///   - nodes: the address of each, by the node's name.
  ///   - name: replaces `muster` in the names of all entries.
  package static func kubeconfig(
    _ text: String, shared: String?, nodes: [String: String], name: String?
  ) -> String {
    var lines = text.split(separator: "\n", omittingEmptySubsequences: false).map(String.init)
    guard let server = lines.firstIndex(where: { $0.hasPrefix("    server: ") }),
      let contexts = lines.firstIndex(of: "contexts:"),
      let current = lines.firstIndex(of: "current-context: muster")
    else { return text }
    if let shared {
      lines[server] = "    server: https://\(shared)"
    } else if nodes.count > 1 {
      let sorted = nodes.sorted { $0.key < $1.key }
      let more = sorted.flatMap { name, _ in
        ["- name: muster-\(name)", "  context:", "    cluster: muster-\(name)", "    user: muster"]
      }
      lines.insert(contentsOf: more, at: current)
      let clusters = sorted.flatMap { name, address in
        [
          "- name: muster-\(name)", "  cluster:", lines[server - 1],
          "    server: https://\(address)",
        ]
      }
      lines.insert(contentsOf: clusters, at: contexts)
    }
    guard let name else { return lines.joined(separator: "\n") }
    // The quotes keep a name like `no` or `1` a string.
    let entry = /((?:- name|    cluster|    user|current-context): )muster(.*)/
    return lines.map { $0.wholeMatch(of: entry).map { "\($0.1)\"\(name)\($0.2)\"" } ?? $0 }
      .joined(separator: "\n")
  }
}
