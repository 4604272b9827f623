// Makes the files that a component reads, and renews its certificates. Files that are right stay as
// they are, since a component restarts when one of them changes.

package import Basics
import Crypto
import FoundationEssentials
import Membership
package import NodeKit
import Platform
import Transport

/// The files of one component.
struct ComponentFiles: Sendable {
  let plan: ComponentPlan
  /// The API server that the component calls, as `HOST:PORT`.
  let server: String
  let now: Timestamp
  /// Gets a worker's certificate from the control plane.
  let fetch: @Sendable (CertificateKind) async throws -> String

  private var node: ComponentNode { plan.node }
  private var directory: DataDirectory { node.directory }

  /// Writes what is missing or outdated, and returns a digest of the files and flags.
  func update() async throws -> String {
    var digest = SHA256()
    let words = plan.environment + plan.decisiveFlags.arguments
    digest.update(data: Array(words.joined(separator: "\n").utf8))
    for file in plan.files {
      let path = file.path(in: directory)
      let old = try directory.read(path).map { String(decoding: $0, as: UTF8.self) } ?? ""
      let new = try await content(of: file, old: old)
      if new != old { try directory.write(Array(new.utf8), to: path) }
      // The kubelet reads the first anew for each pod, and the second never.
      if file == .filteredResolver || file == .diskReserve { continue }
      let decisive =
        file == .runtimeConfiguration ? new.replacing(OwnRuntime.hookAnnotations, with: "") : new
      digest.update(data: Array(decisive.utf8))
    }
    return hex(digest.finalize().prefix(16))
  }

  private func root() throws -> KubernetesCA { try .load(from: directory.kubernetes) }

  private func trusted() throws -> String {
    guard let text = try KubernetesFiles(directory).caPEM()?.certificate else {
      throw Failure("\(directory.kubernetes)/ca.crt is missing; copy it from a server")
    }
    return text
  }

  private func content(of file: ComponentFile, old: String) async throws -> String {
    switch file {
    case .ca(.kubernetes): return try trusted()
    case .ca(let issuer):
      let certificates = try issuer.ca(root()).parts.map { new in
        // Each derivation has another signature.
        let kept = try? KubernetesCA(certificatePEM: old, privateKeyPEM: new.privateKeyPEM)
        return try (kept ?? new).signingCertificatePEM()
      }
      // The Kubernetes CA signs for the kubelets of MicroK8s.
      return try certificates.joined() + (issuer == .kubelet ? trusted() : "")
    case .signer: return try root().signingCertificatePEM()
    case .serviceAccountKey: return try root().serviceAccountKey().privateKey
    case .serviceAccountPublicKey: return try root().serviceAccountKey().publicKey
    case .certificate(let kind): return try await certificate(kind, old: old)
    case .kubeconfig(let component): return kubeconfig(component)
    case .kubeletConfiguration: return try kubeletConfiguration()
    case .encryption:
      return try SettingFiles(directory, as: node.role).encryptionConfiguration(plan.settings)
    case .authentication: return HardeningProfile.authentication
    case .auditPolicy: return HardeningProfile.auditPolicy
    case .resolver: return plan.ranges.dnsAddress.map { "nameserver \($0)\n" } ?? ""
    case .filteredResolver: return plan.machine.resolverFile.text(without: plan.machine.wildcards)
    case .diskReserve: return plan.diskReserve
    case .runtimeConfiguration:
      let registries = RegistryFiles(
        settings: plan.settings, files: SettingFiles(directory, as: node.role))
      try registries.write(in: directory)
      let own = OwnRuntime.configuration(programs: plan.machine.ownRuntime ?? "", directory)
      return try own + registries.logins()
    case .dnsConfiguration:
      let zones = SettingKey.fileDigest(in: plan.settings[SettingKey.dnsZones])
        .flatMap(SettingFiles(directory, as: node.role).read)
      return NodeDNS.configuration(
        plan, kubeconfig: path(.kubeconfig(.dns)),
        zones: String(decoding: zones ?? [], as: UTF8.self))
    }
  }

  // MARK: Certificates

  private func certificate(_ kind: CertificateKind, old: String) async throws -> String {
    guard let key = try fitting(old, kind) else { return try await newCertificate(kind) }
    guard let renewal = try renewal(key, kind), now >= renewal else { return old }
    guard key.end > now else { return try await newCertificate(kind) }
    // There is time left to try again.
    return (try? await newCertificate(kind)) ?? old
  }

  private func renewal(_ key: CertifiedKey, _ kind: CertificateKind) throws -> Timestamp? {
    let caEnd = try CertificateDates.validity(ofPEM: trusted()).until
    return kind.renewal(end: key.end, caEnd: caEnd, on: node.id)
  }

  /// Returns the certificate in a text if it has the right subject, names and issuer.
  private func fitting(_ text: String, _ kind: CertificateKind) throws -> CertifiedKey? {
    guard let key = CertifiedKey(pem: text), key.subject == "CN=" + kind.user(node.id),
      key.names == plan.names(of: kind)
    else { return nil }
    if node.role == .controlPlane {
      return key.isSigned(by: try kind.signer(root()).signingCertificatePEM()) ? key : nil
    }
    return try kind == .kubelet || key.isSigned(by: trusted()) ? key : nil
  }

  private func newCertificate(_ kind: CertificateKind) async throws -> String {
    guard node.role == .worker else {
      return try kind.issue(by: root(), for: node.id, names: plan.names(of: kind), now: now)
    }
    let text = try await fetch(kind)
    guard let key = try fitting(text, kind) else {
      throw Failure(
        kind == .node
          ? "\(directory.kubernetes)/ca.crt is not the cluster's; copy it from a server"
          : "the control plane has not recorded the address \(node.address) yet")
    }
    if let renewal = try renewal(key, kind), renewal <= now {
      throw Failure("the clock here is months ahead of the control plane's; set both right")
    }
    // A worker cannot verify its kubelet's certificate, so that one is replaced with this one.
    if kind == .node {
      try directory.remove(ComponentFile.certificate(.kubelet).path(in: directory))
    }
    return text
  }

  // MARK: Configuration

  private func path(_ file: ComponentFile) -> String { quoted(file.path(in: directory)) }

  private func kubeconfig(_ component: Component) -> String {
    let certificate = path(.certificate(.client(of: component)))
    var user = ["client-certificate: \(certificate)", "client-key: \(certificate)"]
    // See `AccessController` for the reason.
    if CertificateKind.client(of: component) == .node {
      let use: CertificateUse = component == .kubelet ? .kubelet : .proxy
      user.append("as: \(quoted(use.commonName(of: node.name)))")
      user += use.organizations.map { "as-groups: [\(quoted($0))]" }
    }
    return KubernetesFiles.kubeconfig(
      cluster: [
        "certificate-authority: \(path(.ca(.kubernetes)))", "server: https://\(server)",
        "tls-server-name: kubernetes",
      ], user: user)
  }

  private func kubeletConfiguration() throws -> String {
    let own = plan.files.first { $0 == .resolver || $0 == .filteredResolver }
    let resolver = own.map(path) ?? plan.machine.upstreamFile
    return """
      apiVersion: kubelet.config.k8s.io/v1beta1
      kind: KubeletConfiguration
      address: \(quoted(plan.kubeletAddress))
      healthzBindAddress: \(quoted(node.loopback))
      tlsCertFile: \(path(.certificate(.kubelet)))
      tlsPrivateKeyFile: \(path(.certificate(.kubelet)))
      authentication:
        anonymous: {enabled: false}
        webhook: {enabled: true}
        x509: {clientCAFile: \(path(.ca(.kubernetes)))}
      authorization: {mode: Webhook}
      clusterDomain: \(plan.domain == "cluster.local" ? plan.domain : quoted(plan.domain))
      clusterDNS: [\(plan.ranges.dnsAddress.map(quoted) ?? "")]
      resolvConf: \(resolver ?? "/etc/resolv.conf")
      containerRuntimeEndpoint: unix://\(plan.configuredRuntime)
      cgroupDriver: \(plan.machine.usesSystemdCgroups ? "systemd" : "cgroupfs")
      failSwapOn: false
      failCgroupV1: false
      \(try kubeletSafeguards())
      """
  }

  private func kubeletSafeguards() throws -> String {
    var lines = ""
    if plan.isHardened {
      lines += HardeningProfile.kubelet(
        for: plan.machine.kubeletRole ?? node.role,
        endsPods: !plan.hasDefaults)
    }
    if plan.hasDefaults {
      lines += "podPidsLimit: \(try ProcessLimit.ofPod())\n"
      // A failover looks for an imported image in a Node's list, which has only 50 by default.
      lines += "nodeStatusMaxImages: -1\n"
    }
    return lines
  }
}

extension DataDirectory {
  /// The certificate and key with which this node calls API servers that muster runs.
  package var nodeCertificate: String { ComponentFile.certificate(.node).path(in: canonical) }

  /// Returns the certificates by which kubelets are verified, and those of the Kubernetes CA.
  package func kubeletCA() throws -> (certificates: String, root: String) {
    let root = try KubernetesCA.load(from: kubernetes)
    let derived = try CertificateKind.Issuer.kubelet.ca(root).parts.map {
      try $0.signingCertificatePEM()
    }
    return (derived.joined() + root.certificatePEM, root.certificatePEM)
  }

  /// The certificates that this node has for components.
  var componentCertificates: [(kind: CertificateKind, key: CertifiedKey)] {
    CertificateKind.allCases.compactMap { kind in
      // An unreadable certificate is left out, so that the others are still listed.
      let bytes = try? read(ComponentFile.certificate(kind).path(in: self))
      return CertifiedKey(pem: String(decoding: bytes ?? [], as: UTF8.self)).map { (kind, $0) }
    }
  }

  /// When all Kubernetes certificates here end, by name.
  package var certificateEnds: [(name: String, end: Timestamp)] {
    KubernetesFiles(self).certificateEnds
      + componentCertificates.map { ($0.kind.rawValue, $0.key.end) }
  }
}

extension CertificateList {
  /// Reads a node's certificates, with or without a running agent.
  package init(in directory: DataDirectory) throws {
    try directory.requireReadable()
    guard let node = try NodeFile.load(directory)?.nodeID else {
      throw NotRunning(directory: directory)
    }
    let others = KubernetesFiles(directory).certificateEnds
    let caEnd = others.first?.end ?? Timestamp(milliseconds: .max)
    let own = directory.componentCertificates.map { kind, key in
      var row = Row(name: kind.rawValue, expires: key.end.rfc3339)
      row.subject = key.subject
      row.names = key.names
      row.renews = kind.renewal(end: key.end, caEnd: caEnd, on: node)?.rfc3339
      return row
    }
    self.init(others.map { Row(name: $0.name, expires: $0.end.rfc3339) } + own)
  }
}
