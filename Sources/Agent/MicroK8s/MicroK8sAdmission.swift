package import Basics
import Lifecycle
import Logging
import Membership
package import NIOCore
import NodeKit
import Platform
import Replay
import Replication
import Transport

/// Admits MicroK8s workers as members, and signs the certificates of their kubelet and kube-proxy.
///
/// Such a worker passes the `AdmissionRules` like any machine. This type adds its own checks.
///
/// The event that admits the worker uses up its token. As MicroK8s's client does, the worker sends
/// the same token to request its certificates. Any control-plane node can therefore answer from the
/// log, and no secret is stored between the requests. The log says which workers the token
/// admitted; the address from which the request comes says which of them sends it.
///
/// Each certificate is signed once, and recorded in the log before the worker receives it. Its
/// subject, names and uses follow from the node, not from the request. Of the addresses in the
/// request it gets only those that no other node has.
package struct MicroK8sAdmission: NodeOperation {
  let agent: RunningNode

  package init(_ agent: RunningNode) { self.agent = agent }

  // MARK: Joining

  /// Admits a MicroK8s worker as a member.
  /// - Returns: the reply for its client.
  package func admit(_ request: MicroK8sJoinRequest, from channel: any Channel) async throws
    -> JSONValue
  {
    let node = try agent.controlPlane("admit nodes")
    let secret = Self.digest(of: request.token)
    _ = await node.driver.confirm(timeout: .milliseconds(250))
    let token = await node.driver.withReplica { $0.cluster.token(secret: secret)?.token.id }
    guard let token else { throw MicroK8sRefusal.invalidToken }
    guard request.isWorker else {
      throw MicroK8sRefusal(
        501,
        "not possible to join: a server of this cluster runs muster; join this "
          + "node as a worker with --worker, or install muster on it and use muster join")
    }
    let other = await node.cluster().controlPlane.first(where: \.record.hasKubernetes)?.name
    if settings.apiserverEndpoint == nil, let other {
      // The kubelet will connect to the address at which its node joined.
      throw MicroK8sRefusal(
        501,
        "not possible to join at \(settings.name), which has no Kubernetes API server. \(other) "
          + "has one: have the cluster's operator run muster add-node there, and join with "
          + "that string")
    }
    guard settings.acceptsMicroK8s || settings.apiserverEndpoint != nil else {
      logger.warning(
        """
        refused to admit the MicroK8s worker \(request.name), because no Kubernetes API server is \
        known where its kubelet could register. Start the agent beside such a server with \
        --apiserver-endpoint, or, if kubelets register elsewhere, this agent with --accept-microk8s
        """)
      throw MicroK8sRefusal(
        501,
        "not possible to join: muster knows no Kubernetes API server in this cluster where a "
          + "kubelet could register. The cluster's operator finds the solution in the log of "
          + "\(settings.name)")
    }
    try requireHarmless(request.name, in: await node.cluster())
    let source = try Self.source(channel, contacted: settings.address)
    let id = NodeID(Random.number())
    guard let address = Address(host: source, port: request.port) else {
      throw MicroK8sRefusal(400, "the port of the cluster agent is 0")
    }
    let record = NodeRecord(
      id: id, name: request.name, role: .worker, endpoints: Endpoints(cluster: address),
      key: NodeRecord.placeholderKey(id), failureDomain: "1", version: NodeRecord.microK8sVersion)
    do {
      try await Admission(agent.acting).requireAdmissible(microK8s: record, secret: secret)
    } catch {
      let refusal = APIError(describing: error)
      throw MicroK8sRefusal.refusedJoin(
        code: refusal.code.rawValue, message: refusal.error, of: request, from: source)
    }
    try await append(
      .join(.init(node: record, secret: secret)), by: token, node,
      refused: { .refusedJoin(code: $0, message: $1, of: request, from: source) })
    logger.info("\(request.name) joined as a MicroK8s worker", metadata: ["address": "\(address)"])
    return try joinReply(node, address: source).document
  }

  /// Returns the digest that the log has of a token, also of one that `add-node` has converted.
  private static func digest(of token: String) -> Basics.Digest {
    // A text that is no token has a digest that the log does not know.
    Digest(secret: (try? JoinString.token(chosen: token)) ?? token)
  }

  /// Its kubelet gets a server's certificate of the Kubernetes CA, which nothing can revoke.
  private func requireHarmless(_ name: String, in cluster: Cluster) throws(MicroK8sRefusal) {
    guard settings.acceptsMicroK8s || !cluster.setup.isHardened else {
      throw MicroK8sRefusal(
        501,
        "not possible to join: the certificates of a MicroK8s worker cannot be revoked. Install "
          + "muster on it, or have the agent of \(settings.name) started with --accept-microk8s")
    }
    var names = KubernetesCA.serverNames
    for key in [SettingKey.apiNames, SettingKey.apiAddress] {
      names += (cluster.setup[key] ?? "").split(separator: ",").map(String.init)
    }
    names += cluster.controlPlane.compactMap { $0.record.endpoints.apiserver?.host.description }
    names += settings.chosenAddresses.map(\.description)
    let name = name.lowercased()
    if name.hasPrefix("kubernetes.default.") || names.contains(where: { $0.lowercased() == name }) {
      throw MicroK8sRefusal(
        400,
        "not possible to join: \(quoted(name)) is a name of the API servers; rename the machine")
    }
  }

  private func joinReply(_ node: ControlPlane, address: Host) throws -> MicroK8sJoinReply {
    let arguments = try directory.read(directory.path + "/args/kubelet")
    let servers = node.appliedState.directory.endpoints.servers.compactMap { server in
      server.apiserver.flatMap { Address($0) }
    }
    return MicroK8sJoinReply(
      ca: try KubernetesFiles(directory).ca().certificatePEM,
      callbackToken: hex(Random.bytes(32)), apiserverPort: settings.apiserverAddress.port,
      kubeletArguments: arguments.map { String(decoding: $0, as: UTF8.self) }
        ?? MicroK8sJoinReply.kubeletArguments,
      address: address, controlPlane: servers.map(\.host.description).sorted())
  }

  /// Returns the address from which a request comes.
  /// - Throws: `MicroK8sRefusal` 503 if it comes from this machine.
  private static func source(
    _ channel: any Channel, contacted own: Host
  ) throws(MicroK8sRefusal) -> Host {
    func host(_ address: SocketAddress?) -> Host? {
      guard let text = address?.ipAddress else { return nil }
      // A dual-stack socket shows IPv4 addresses like ::ffff:10.0.0.1.
      let unmapped = text.lowercased().hasPrefix("::ffff:") ? String(text.dropFirst(7)) : text
      return (try? Host(parsing: unmapped)) ?? (try? Host(parsing: text))
    }
    guard let source = host(channel.remoteAddress) else {
      throw MicroK8sRefusal(500, "the address of the joining node is not known")
    }
    guard source != own, source != host(channel.localAddress) else {
      throw MicroK8sRefusal(
        503, "a node cannot join itself: this request comes from its own address \(source)")
    }
    return source
  }

  // MARK: Certificates

  /// Signs one of the two certificates of a worker that joined from the address of this request.
  package func sign(_ request: MicroK8sSigningRequest, for channel: any Channel) async throws
    -> JSONValue
  {
    let node = try agent.controlPlane("sign certificates")
    let source = try Self.source(channel, contacted: settings.address)
    let secret = Self.digest(of: request.secret)
    _ = await node.driver.confirm(timeout: .milliseconds(250))
    let candidates = await node.driver.withReplica { replica in
      Self.membersAwaitingCertificate(
        for: request.use, secret: secret, address: source, in: replica.cluster)
    }
    guard var holder = candidates.first else { throw MicroK8sRefusal.invalidToken }
    func failed(_ reason: String) -> MicroK8sRefusal {
      MicroK8sRefusal(500, "failed to sign certificate: \(reason)")
    }
    let checked: CertificateRequest
    do throws(CertificateRequest.InvalidRequest) {
      checked = try CertificateRequest(pem: request.certificateRequest)
    } catch {
      throw failed("the request \(error)")
    }
    // Several workers may share an address. The name in the request then says which one it is.
    if let named = candidates.first(where: {
      request.use.commonName(of: $0.name) == checked.commonName
    }) {
      holder = named
    }
    let subject = request.use.subject(of: holder.name)
    guard
      checked.hasSubject(
        user: request.use.commonName(of: holder.name), groups: request.use.organizations)
    else { throw failed("the request is not for \(subject)") }
    if let name = checked.unexpectedName(beside: holder.name) {
      throw failed("the request asks for \(name), which is not \(holder.name)")
    }
    let now = node.driver.time.value
    let names =
      request.use == .kubelet
      ? [holder.name, source.description]
        + (await additionalAddresses(of: holder, at: source, checked, node)).map(\.description) : []
    let (certificate, serial) = try KubernetesFiles(directory).ca().sign(
      checked, commonName: request.use.commonName(of: holder.name),
      organizations: request.use.organizations,
      use: request.use == .kubelet ? .clientAndServer : .client,
      names: names, holder: holder.id.rawValue, random: Random.bytes(6),
      from: Timestamp(seconds: now.seconds), lifetime: Self.certificateLifetime)
    guard let fingerprint = Basics.Digest(bytes: certificate.fingerprint) else {
      preconditionFailure("a SHA-256 value has 32 bytes")
    }
    let issued = CertificateIssued(
      node: holder.id, subject: subject, certificate: fingerprint, serial: serial,
      expires: certificate.expires)
    try await append(.issueCertificate(issued), by: holder.token, node) { _, message in
      failed(message)
    }
    logger.info("signed a certificate", metadata: ["subject": "\(subject)"])
    return .object([("certificate", .string(certificate.pem))])
  }

  /// Returns the addresses in a kubelet's request besides the one from which its node joined. With
  /// a certificate for an address a node can impersonate the server there, so the addresses of
  /// other members and of the API servers are left out.
  private func additionalAddresses(
    of holder: Member, at source: Host, _ request: CertificateRequest, _ node: ControlPlane
  ) async -> [Host] {
    var taken: Set<Host> = [source]
    if let server = settings.apiserverEndpoint {
      // Without the certificate the API servers' addresses are unknown, so none is added.
      let der = try? await PinnedProbe.fetchCertificate(
        HostPort(server), expectedFingerprint: nil, timeout: .seconds(2), group: httpGroup)
      guard let der else { return [] }
      taken.formUnion(
        CertificateRequest.addresses(inCertificate: der).compactMap { try? Host(parsing: $0) })
    }
    for member in await node.cluster().nodes where member.id != holder.id {
      taken.formUnion(member.record.endpoints.all.map(\.host))
    }
    return request.addresses.compactMap { try? Host(parsing: $0) }.filter { host in
      host.unreachableReason == nil && (source.isLoopback || !host.isLoopback)
        && taken.insert(host).inserted
    }
  }

  /// The lifetime of a certificate: ten years of 365 days, as in MicroK8s.
  private static let certificateLifetime = Duration.seconds(3650 * 86_400)

  /// Submits a command and retries it under the same id until the result is known. MicroK8s's
  /// client cannot ask for the result later.
  private func append(
    _ command: Command, by token: TokenID?, _ node: ControlPlane,
    refused: (_ code: String, _ message: String) -> MicroK8sRefusal
  ) async throws {
    let request = Membership.Request(
      id: .generate(), command: command, actor: token.map { "token \($0)" } ?? settings.name)
    let deadline = Deadline(after: .seconds(30))
    while true {
      switch await node.driver.submit(request, timeout: .seconds(10)) {
      case .committed(_, let last):
        await node.appliedState.applied.wait(above: last - 1, timeout: .seconds(5))
        return
      case .refused(let code, _, let message): throw refused(code, message)
      case .unknown, .notLeader:
        guard !deadline.hasPassed else {
          throw MicroK8sRefusal(
            503,
            "timed out: no leader answered, so the result is unknown. Have the cluster's operator "
              + "run muster nodes to see it")
        }
        try await Task.sleep(for: .milliseconds(200))
      }
    }
  }

  /// Returns the MicroK8s workers that can request the certificate: they joined from this address
  /// with the invitation of this secret, and do not have the certificate yet.
  static func membersAwaitingCertificate(
    for use: CertificateUse, secret: Basics.Digest, address source: Host, in cluster: Cluster
  ) -> [Member] {
    guard let (token, _) = cluster.token(secret: secret) else { return [] }
    return token.redemptions.compactMap { cluster.node($0.node) }.filter {
      $0.isActive && $0.record.hasNoNodeKey && $0.record.endpoints.cluster.host == source
        && $0.certificate(use) == nil
    }
  }
}
