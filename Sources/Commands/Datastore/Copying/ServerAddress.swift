import Basics
import DatastoreServer
import Membership
import NIOSSL
import Platform

/// Where a datastore is, and what proves who its client is.
package struct ServerAddress: Sendable {
  package let url: String
  /// Files with PEM texts.
  private let (ca, certificate, key): (String?, String?, String?)

  package init(
    _ url: String, ca: String? = nil, certificate: String? = nil, key: String? = nil
  ) {
    self.url = url
    self.ca = ca
    self.certificate = certificate
    self.key = key
  }

  /// Reads the URL and the files.
  /// - Throws: `Failure` with exit code 2 if the URL is not one of a datastore.
  func server() throws(Failure) -> GRPCClient.Server {
    if url.hasPrefix("unix://") { return .socket(path: String(url.dropFirst(7))) }
    let isEncrypted = url.hasPrefix("https://")
    guard isEncrypted || url.hasPrefix("http://") else { throw invalid }
    var rest = url.dropFirst(isEncrypted ? 8 : 7)
    if rest.hasSuffix("/") { rest.removeLast() }
    guard let colon = rest.lastIndex(of: ":"),
      let port = UInt16(rest[rest.index(after: colon)...]), port > 0
    else { throw invalid }
    var host = rest[..<colon]
    if host.hasPrefix("["), host.hasSuffix("]") { host = host.dropFirst().dropLast() }
    guard !host.isEmpty, !host.contains("/"), !host.contains(",") else { throw invalid }
    return .address(host: String(host), port: Int(port), tls: isEncrypted ? try tls() : nil)
  }

  private var invalid: Failure {
    Failure(
      "\(quoted(url)) is no datastore's address: one is like https://10.0.0.1:2379, "
        + "http://127.0.0.1:2379 or unix:///var/lib/rancher/k3s/server/kine.sock", .usage)
  }

  private func tls() throws(Failure) -> NIOSSLContext {
    var configuration = TLSConfiguration.makeClientConfiguration()
    configuration.applicationProtocols = ["h2"]
    if let ca {
      configuration.trustRoots = .certificates(
        try parse(ca, "certificates") { try NIOSSLCertificate.fromPEMBytes($0) })
    }
    if let certificate, let key {
      configuration.certificateChain = try parse(certificate, "certificates") {
        try NIOSSLCertificate.fromPEMBytes($0).map { .certificate($0) }
      }
      configuration.privateKey = try parse(key, "private key") {
        .privateKey(try NIOSSLPrivateKey(bytes: $0, format: .pem))
      }
    }
    do {
      return try NIOSSLContext(configuration: configuration)
    } catch {
      throw Failure("the certificate and the key do not fit together: \(error)")
    }
  }

  private func parse<Value>(
    _ path: String, _ content: String, _ parse: ([UInt8]) throws -> Value
  ) throws(Failure) -> Value {
    let file = try ReadableFile(path)
    let bytes = try file.next() ?? []
    do {
      return try parse(bytes)
    } catch {
      throw Failure("\(path) has no \(content) in PEM format")
    }
  }
}
