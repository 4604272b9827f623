import Basics
package import FeatureKit
import FoundationEssentials
import Kubernetes
import Logging
package import Membership
import NodeKit
import Platform
import Rules
import Transport

/// The certificates for Ingresses. `CertificateController` decides, and `CertificateOrderer` is its
/// job.
package struct IngressCertificates: FeatureOperation {
  package let agent: any NodeAccess

  package init(_ agent: any NodeAccess) { self.agent = agent }

  func answer(to token: String) async throws -> String {
    guard (1...128).contains(token.utf8.count),
      token.allSatisfy({ $0.isASCII && ($0.isLetter || $0.isNumber || "-_".contains($0)) }),
      let answer = try agent.directory.read(agent.directory.challenge(token))
    else { throw Failure("there is no such challenge", .refused) }
    return String(decoding: answer, as: UTF8.self)
  }

  /// Returns when the certificate in a Secret is valid; nil if it has none that can be read.
  func validity(ofSecret name: String, in namespace: String) async throws
    -> ClosedRange<Timestamp>?
  {
    guard let chain = try await chain(ofSecret: name, in: namespace) else { return nil }
    return try? CertificateDates.validity(ofLeafInPEM: chain)
  }

  /// Returns when the CA wants the certificate in a Secret renewed; nil if it does not say.
  /// A failure at the CA is only logged, since a failed errand is repeated within seconds.
  func renewalWindow(ofSecret name: String, in namespace: String, _ setup: KubernetesSetup)
    async throws -> ClosedRange<Timestamp>?
  {
    guard let chain = try await chain(ofSecret: name, in: namespace) else { return nil }
    do {
      let base = try await acmeDirectory(of: setup)["renewalInfo"].text
      guard !base.isEmpty else { return nil }
      let identifier = try RenewalInformation.identifier(ofLeafInPEM: chain)
      let address = base + (base.hasSuffix("/") ? "" : "/") + identifier
      return try RenewalInformation.window(in: try await fetch(address, setup))
    } catch {
      try Task.checkCancellation()
      logger.warning("the CA does not say when to renew \(namespace)/\(name): \(error)")
      return nil
    }
  }

  private func chain(ofSecret name: String, in namespace: String) async throws -> String? {
    let secret = try await agent.kubernetes.get(KeySecret.self, named: name, in: namespace)
    let chain = secret?.data["tls.crt"].flatMap { Data(base64Encoded: $0) }
    return chain.map { String(decoding: $0, as: UTF8.self) }
  }

  /// Returns a note about the certificates that a change of the CA replaces.
  package func replacements(from old: KubernetesSetup, to new: KubernetesSetup) async throws
    -> [String]
  {
    guard old.has(.ingress), old.acmeDirectory != new.acmeDirectory else { return [] }
    let secrets = try await agent.kubernetes.list(CertificateOrder.secrets)
    let names = CertificateOrder.replaced(among: secrets, by: new.acmeDirectory)
    guard !names.isEmpty else { return [] }
    return [
      "note: muster replaces the certificates in \(shortList(names)) at once. Visitors get a "
        + "warning unless they trust the authority at \(new.acmeDirectory)"
    ]
  }

  /// Asks the CA of some settings for its directory.
  /// - Returns: a sentence about the terms that the settings accept.
  package func terms(of setup: KubernetesSetup) async throws -> String {
    let directory = try await acmeDirectory(of: setup)
    let terms = escapedForDisplay(directory["meta"]["termsOfService"].text, upTo: 300)
    return terms.isEmpty
      ? "\(setup.acmeDirectory) names no terms of service"
      : "muster accepts these terms of service for you: \(terms)"
  }

  private func acmeDirectory(of setup: KubernetesSetup) async throws -> JSONValue {
    let address = setup.acmeDirectory
    let answer = try await fetch(address, setup)
    guard let directory = try? JSON.decode(JSONValue.self, Array(answer.utf8)),
      directory["newOrder"] != .null
    else {
      throw Failure("\(address) is no ACME directory. Correct acme.directory", .refused)
    }
    return directory
  }

  /// Returns a document of the CA.
  private func fetch(_ address: String, _ setup: KubernetesSetup) async throws -> String {
    var command = [
      "curl", "--silent", "--show-error", "--fail", "--globoff", "--max-time", "20",
      "--max-filesize", "65536", "--proto", "=https",
    ]
    var options = ProgramOptions(inheritsEnvironment: true)
    if let digest = setup[\.acmeCA] {
      // AppArmor's profile for curl keeps it out of the data directory.
      options.input = try await agent.settingFile(digest)
      command += ["--cacert", "/dev/stdin"]
    }
    let answer = try await LocalMachine.attempt(command + ["--url", address], options)
    guard answer.code == 0 else {
      // 60: its certificate is not trusted.
      let advice =
        answer.code == 60
        ? "Name its CA with acme.ca=FILE" : "All servers must reach it"
      throw Failure(
        "\(address) does not answer "
          + "(\(escapedForDisplay(String(answer.errors.prefix { $0 != "\n" })))). \(advice)",
        .refused)
    }
    return answer.text
  }
}

extension DataDirectory {
  /// Has a directory for each order that runs.
  var orders: String { Self.absolute(path) + "/acme/orders" }
  var webRoot: String { Self.absolute(path) + "/acme/web" }

  func challenge(_ token: String) -> String {
    "\(webRoot)\(CertificateOrder.challengePath)/\(token)"
  }
}
