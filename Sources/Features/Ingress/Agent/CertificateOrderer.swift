import Basics
import Crypto
package import FeatureKit
import FoundationEssentials
import Kubernetes
import Logging
package import Membership
import NodeKit
import Platform
import Projections
import Rules
import Transport

/// Has lego get one certificate, and puts that into its Secret. Keys never pass the controller.
package struct CertificateOrderer: FeatureOperation {
  private static let accountSecret = "muster-acme-account"
  /// Some DNS providers take many minutes to publish a record.
  private static let limit = Duration.seconds(1800)
  private static let trialLimit = Duration.seconds(30)
  private static let routeLimit = Duration.seconds(30)
  /// A certificate that is dropped has still used up the CA's limits.
  private static let storingLimit = Duration.seconds(300)

  package let agent: any NodeAccess

  package init(_ agent: any NodeAccess) { self.agent = agent }

  /// It never throws: the controller decides when there is another attempt.
  func run(_ order: CertificateOrder, in setup: KubernetesSetup) async -> OrderOutcome {
    let id = hex(Random.bytes(16))
    var lego = Lego(
      order: order, email: setup[\.acmeEmail] ?? "", workingDirectory: "\(directory.orders)/\(id)")
    var outcome = OrderOutcome(.nothing)
    do {
      let program = try await ToolDistributor(agent).program(.lego)
      var options = try await prepare(&lego, setup)
      options.mustStop = { Lego.isRateLimited($0) }
      try directory.write(try await accountKey(), to: lego.accountKey)
      if setup[\.acmeDNS] == nil { try await awaitRoute(of: order.names[0], token: id) }
      let output = await LocalMachine.outcome(
        of: [program] + lego.arguments(setup, webRoot: directory.webRoot), options)
      if output.ending == .exited(0) {
        outcome.cost = .certificate
        try await store(lego)
      } else {
        outcome = lego.failure(
          output.errors,
          ending: output.ending == .timedOut ? "has not ended in time" : "was interrupted")
      }
    } catch {
      outcome.problem = "\(error)"
    }
    let result =
      outcome.problem.isEmpty
      ? "is there" : "was not issued: \(escapedForDisplay(outcome.problem, upTo: 2000))"
    logger.notice("the certificate for \(shortList(order.names)) \(result)")
    do { try await uncancelled { try await sweep(id) } } catch {
      logger.warning("the files of an order stay: \(error)")
    }
    return outcome
  }

  /// Has lego start the DNS provider of some settings, which would otherwise fail only at the next
  /// renewal. The CA gets no order.
  /// - Returns: notes for the operator.
  /// - Throws: why it does not start.
  package func checkProvider(of setup: KubernetesSetup, program: String) async throws -> [String] {
    guard let provider = setup[\.acmeDNS], let email = setup[\.acmeEmail] else { return [] }
    let id = hex(Random.bytes(16))
    let order = CertificateOrder.trial(at: setup.acmeDirectory)
    var lego = Lego(order: order, email: email, workingDirectory: "\(directory.orders)/\(id)")
    var options = try await prepare(&lego, setup)
    options.limit = Self.trialLimit
    let arguments = lego.arguments(setup, webRoot: directory.webRoot, acceptsTerms: false)
    let output = await LocalMachine.outcome(of: [program] + arguments, options)
    try await uncancelled { try await sweep(id) }
    return try lego.judgeTrial(of: provider, output, program: program).map { [$0] } ?? []
  }

  private func prepare(_ lego: inout Lego, _ setup: KubernetesSetup) async throws -> ProgramOptions
  {
    guard !lego.email.isEmpty, !lego.order.names.isEmpty else {
      throw Failure("acme.email is not set")
    }
    if let digest = setup[\.acmeCredentials] {
      lego.variables.merge(try StoredVariables.read(await agent.settingFile(digest))) { $1 }
    }
    var options = ProgramOptions(limit: Self.limit, inheritsEnvironment: true)
    options.variables = lego.variables
    if let digest = setup[\.acmeCA] {
      try directory.write(
        try await agent.settingFile(digest), to: lego.workingDirectory + "/ca.crt")
      options.variables["LEGO_CA_CERTIFICATES"] = lego.workingDirectory + "/ca.crt"
    }
    return options
  }

  /// The cluster has one account, whichever node leads.
  private func accountKey() async throws -> [UInt8] {
    var new = KeySecret.managed(Self.accountSecret, in: "kube-system")
    new.data["key"] = Data(P256.Signing.PrivateKey().pemRepresentation.utf8).base64EncodedString()
    // This changes no Secret that exists.
    try await agent.kubernetes.perform(ObjectWrite(.create, new))
    let stored = try await agent.kubernetes.get(
      KeySecret.self, named: Self.accountSecret, in: "kube-system")
    guard let key = stored?.data["key"].flatMap({ Data(base64Encoded: $0) }) else {
      throw Failure("the Secret \(new.fullName) has no key; delete it")
    }
    return Array(key)
  }

  /// Tries a challenge of its own through the ingress, since the CA counts each failure.
  private func awaitRoute(of host: String, token: String) async throws {
    try directory.write(Array(token.utf8), to: directory.challenge(token))
    let deadline = agent.clock.now + Self.routeLimit
    var problem = "the ingress has no address"
    repeat {
      for service in try await agent.kubernetes.list(CertificateOrder.ingress) {
        let addresses =
          service.status.loadBalancer.ingress.prefix(3).map(\.ip) + [service.spec.clusterIP ?? ""]
        for address in addresses.compactMap(AddressPool.host) {
          let answer = try await LocalMachine.attempt([
            "curl", "--silent", "--show-error", "--fail", "--globoff", "--max-time", "3",
            // A CA follows a redirect to HTTPS, and takes any certificate there.
            "--max-filesize", "1024", "--location", "--max-redirs", "5", "--proto-redir",
            "=http,https", "--insecure",
            "--connect-to",
            "::\(address.bracketed):",
            "--url", "http://\(host)\(CertificateOrder.challengePath)/\(token)",
          ])
          if answer.text == token { return }
          problem =
            answer.code == 0 ? "another route answers" : String(answer.errors.prefix { $0 != "\n" })
        }
      }
    } while await agent.clock.sleep(.milliseconds(500)) && agent.clock.now < deadline
    throw Failure(
      "the ingress does not pass the challenge on to \(settings.clusterAddress): \(problem)")
  }

  private func store(_ lego: Lego) async throws {
    let order = lego.order
    guard let chain = try directory.read(lego.result("crt")),
      let key = try directory.read(lego.result("key"))
    else {
      throw Failure("lego has written no certificate")
    }
    let valid = try CertificateDates.validity(ofLeafInPEM: String(decoding: chain, as: UTF8.self))
    let data = [
      "tls.crt": Data(chain).base64EncodedString(), "tls.key": Data(key).base64EncodedString(),
    ]
    let deadline = agent.clock.now + Self.storingLimit
    var problem = "others keep changing it"
    repeat {
      do {
        let old = try await agent.kubernetes.get(
          KeySecret.self, named: order.secret, in: order.namespace)
        // Somebody else has made the Secret meanwhile, or the last write has arrived.
        guard let new = order.filled(old, with: data, valid: valid), new != old else { return }
        try await agent.kubernetes.perform(
          ObjectWrite(old.map { .update(from: $0) } ?? .create, new))
      } catch {
        problem = "\(error)"
        if (error as? RefusedRequest)?.mayPass == false { break }
      }
    } while await agent.clock.sleep(.milliseconds(250)) && agent.clock.now < deadline
    throw Failure("the Secret \(order.secret) cannot be written: \(problem)")
  }

  /// Deletes the files of an order, and those that a crash has left.
  private func sweep(_ id: String) async throws {
    let oldest = agent.clock.wall - Self.limit * 2
    for parent in [directory.orders, directory.challenge("")] {
      for name in try await LocalMachine.names(in: parent) {
        let time = try await LocalMachine.status(of: "\(parent)/\(name)")?.modified
        if name == id || time.map({ $0.seconds < oldest.seconds }) == true {
          try directory.removeTree("\(parent)/\(name)")
        }
      }
    }
  }
}
