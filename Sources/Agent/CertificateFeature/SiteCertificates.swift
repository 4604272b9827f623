import AgentAPI
import Controllers
import FoundationEssentials
import KubernetesObjects
package import Membership
import NodeFiles
package import NodeKit
import Platform

/// The certificates for Ingresses. `CertificateController` decides, and `Ordering` is its job.
package struct SiteCertificates: AgentFeature {
  private let agent: any NodeAccess

  package init(_ agent: any NodeAccess) { self.agent = agent }

  package func keepers(for lifetime: KeeperLifetime) -> [any Keeper] { [] }

  package func routes<Server: RouteServer>(on server: Server) -> [Server.Served] {
    [server.answer(API.challenge) { try await answer(to: $0.text("token") ?? "") }]
  }

  func answer(to token: String) async throws -> String {
    guard (1...128).contains(token.utf8.count),
      token.allSatisfy({ $0.isASCII && ($0.isLetter || $0.isNumber || "-_".contains($0)) }),
      let answer = try agent.directory.read(agent.directory.challenge(token))
    else { throw Failure("there is no such challenge", .refused) }
    return String(decoding: answer, as: UTF8.self)
  }

  /// Throws if lego does not know the DNS provider, which would only show at the next renewal.
  package static func requireProvider(of setup: KubernetesSetup, lego: String) async throws {
    guard let provider = setup[\.acmeDNS],
      try await LocalMachine.attempt([lego, "dnshelp", "--code=\(provider)"]).code != 0
    else { return }
    throw Failure(
      "lego has no provider \(quoted(provider)). For their names: \(lego) dnshelp", .refused)
  }

  /// Asks the authority of some settings for its directory.
  /// - Returns: a sentence about the terms that the settings accept.
  package func terms(of setup: KubernetesSetup) async throws -> String {
    var command = [
      "curl", "--silent", "--show-error", "--fail", "--globoff", "--max-time", "20",
      "--max-filesize", "65536",
    ]
    if let digest = setup[\.acmeCA] {
      _ = try await agent.settingFile(digest)
      command += ["--cacert", "\(agent.directory.settingFiles)/\(digest)"]
    }
    let address = setup.acmeDirectory
    let answer = try await LocalMachine.attempt(
      command + ["--url", address], .init(inheritsEnvironment: true))
    guard answer.code == 0 else {
      // 60: its certificate is not trusted.
      let advice =
        answer.code == 60
        ? "Name its CA with acme.ca=FILE" : "All control-plane nodes must reach it"
      throw Failure(
        "\(address) does not answer "
          + "(\(escapedForDisplay(String(answer.errors.prefix { $0 != "\n" })))). \(advice)",
        .refused)
    }
    guard let directory = try? JSON.decode(JSONValue.self, Array(answer.text.utf8)),
      directory["newOrder"] != .null
    else {
      throw Failure("\(address) is no ACME directory. Correct acme.directory", .refused)
    }
    let terms = escapedForDisplay(directory["meta"]["termsOfService"].text, upTo: 300)
    return terms.isEmpty
      ? "\(address) names no terms of service"
      : "muster accepts these terms of service for you: \(terms)"
  }
}

extension DataDirectory {
  /// Has a folder for each order that runs.
  var orders: String { Self.absolute(path) + "/acme/orders" }
  var webRoot: String { Self.absolute(path) + "/acme/web" }

  func challenge(_ token: String) -> String {
    "\(webRoot)\(CertificateOrder.challengePath)/\(token)"
  }
}
