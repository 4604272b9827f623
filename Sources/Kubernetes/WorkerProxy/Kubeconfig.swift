// Reads from a kubeconfig what is needed to ask API servers: the CA to trust and the credentials.
// Its server address is ignored: on a worker that is the proxy itself.

import Basics
import FoundationEssentials
import Membership
import NIOSSL
import NodeKit
import Platform
import Transport

/// A kubeconfig's current context.
struct Kubeconfig {
  /// The CA certificates to trust; nil for the machine's own.
  var trustRoots: [NIOSSLCertificate]?
  var verifies = true
  /// The name in the servers' certificates; nil if they have the servers' addresses.
  var serverName: String?
  var credentials = ClientCredentials()

  /// - Throws: `Failure` (exit code 65) with the file and the problem.
  static func read(_ file: String) throws(Failure) -> Kubeconfig {
    guard let bytes = try ProviderStore.read(file) else {
      throw Failure("cannot read \(file): it is not there", .damaged)
    }
    do {
      let end = file.lastIndex(of: "/") ?? file.startIndex
      return try parse(bytes, directory: String(file[..<end]))
    } catch let error as TextError {
      throw Failure(file, error)
    } catch {
      let words = "\(error)".split(whereSeparator: \.isNewline).joined(separator: " ")
      throw Failure("cannot use \(file): \(words)", .damaged)
    }
  }

  /// - Parameter directory: the base of relative paths.
  private static func parse(_ bytes: [UInt8], directory: String) throws -> Kubeconfig {
    guard let root = try YAMLDocument(bytes).root else { throw Failure("it is empty") }
    let name = root["current-context"]?.text ?? ""
    let context = entry(name, of: "contexts", in: root)?["context"]
    guard let context, let cluster = context["cluster"]?.text else {
      throw Failure("current-context \"\(name)\" is not among its contexts")
    }
    func section(_ name: String?, of list: String, _ field: String) throws -> YAMLNode? {
      guard let name, !name.isEmpty else { return nil }
      guard let found = entry(name, of: list, in: root)?[field] else {
        throw TextError(line: context.line, "\(quoted(name)) is not among its \(list)")
      }
      return found
    }
    let server = try section(cluster, of: "clusters", "cluster")
    let user = try section(context["user"]?.text, of: "users", "user")
    func contents(_ node: YAMLNode?, _ field: String) throws -> [UInt8]? {
      if let text = node?[field + "-data"]?.text {
        guard let data = Data(base64Encoded: text) else {
          throw Failure("\(field)-data is not base64")
        }
        return Array(data)
      }
      guard let path = node?[field]?.text else { return nil }
      let full = path.hasPrefix("/") || directory.isEmpty ? path : directory + "/" + path
      return Array(try text(full).utf8)
    }
    var kubeconfig = Kubeconfig()
    kubeconfig.verifies = server?["insecure-skip-tls-verify"]?.bool != true
    kubeconfig.serverName = server?["tls-server-name"]?.text
    kubeconfig.trustRoots = try contents(server, "certificate-authority").map {
      try NIOSSLCertificate.fromPEMBytes($0)
    }
    kubeconfig.credentials.certificates =
      try contents(user, "client-certificate").map { try NIOSSLCertificate.fromPEMBytes($0) } ?? []
    kubeconfig.credentials.key = try contents(user, "client-key").map {
      try NIOSSLPrivateKey(bytes: $0, format: .pem)
    }
    kubeconfig.credentials.token =
      try user?["token"]?.text
      ?? user?["tokenFile"]?.text.map { try text($0).filter { !$0.isWhitespace } }
    return kubeconfig
  }

  /// Returns the text of a file that the kubeconfig refers to.
  private static func text(_ file: String) throws(Failure) -> String {
    guard let bytes = try ProviderStore.read(file) else { throw Failure("\(file) is not there") }
    do throws(TextError) {
      return try TextFile.decode(bytes)
    } catch {
      throw Failure(file, error)
    }
  }

  private static func entry(_ name: String, of list: String, in root: YAMLNode) -> YAMLNode? {
    root[list]?.list?.first { $0["name"]?.text == name }
  }

  var tls: TLSConfiguration {
    var configuration = TLSConfiguration.makeClientConfiguration()
    if let trustRoots { configuration.trustRoots = .certificates(trustRoots) }
    configuration.certificateVerification = verifies ? .fullVerification : .none
    credentials.apply(to: &configuration)
    return configuration
  }
}
