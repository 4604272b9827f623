// Requests are made by openssl, which also checks the certificates.

import Basics
import Foundation
import TestSupport
import Testing

@testable import Transport

@Suite("Certificate requests", .enabled(if: hasOpenSSL, "needs openssl"))
struct CertificateRequestTests {
  private let scratch: ScratchDirectory
  private let ca: KubernetesCA

  init() throws {
    scratch = try ScratchDirectory()
    ca = try KubernetesCA.generate()
  }

  /// Returns a request made by `openssl req`, with a new key.
  private func pem(
    _ key: [String] = ["rsa:2048"], subject: String = "/CN=system:node:w1/O=system:nodes",
    _ more: String...
  ) throws -> String {
    let file = scratch.file("request.pem")
    let (code, text) = try run(
      "openssl",
      ["req", "-new", "-nodes", "-newkey"] + key + ["-subj", subject, "-out", file]
        + ["-keyout", scratch.file("key.pem")] + more)
    try #require(code == 0, "\(text)")
    return try String(contentsOfFile: file, encoding: .utf8)
  }

  private func rejection(_ text: String) -> String? {
    do throws(CertificateRequest.InvalidRequest) {
      _ = try CertificateRequest(pem: text)
      return nil
    } catch { return error.description }
  }

  @Test("RSA from 2048 bits on, P-256 and P-384 are accepted, other keys are not")
  func keys() throws {
    #expect(rejection(try pem()) == nil)
    #expect(rejection(try pem(["rsa:3072"])) == nil)
    #expect(rejection(try pem(["ec", "-pkeyopt", "ec_paramgen_curve:P-256"])) == nil)
    #expect(rejection(try pem(["ec", "-pkeyopt", "ec_paramgen_curve:P-384"])) == nil)
    for key in [
      ["rsa:1024"], ["rsa:2040"], ["ec", "-pkeyopt", "ec_paramgen_curve:P-521"],
      ["ec", "-pkeyopt", "ec_paramgen_curve:secp256k1"], ["ed25519"],
    ] {
      #expect(rejection(try pem(key)) != nil, "\(key)")
    }
  }

  @Test("SHA-1 signatures, invalid signatures and texts that are no request are refused")
  func signatures() throws {
    #expect(rejection(try pem(["rsa:2048"], "-sha1")) != nil)
    #expect(rejection(try pem(["rsa:2048"], "-sha512")) == nil)
    let good = try pem()
    let body = good.split(separator: "\n").dropFirst().dropLast().joined()
    let der = try #require(Data(base64Encoded: body))
    for position in stride(from: 0, to: der.count, by: 7) {
      var altered = der
      altered[position] ^= 0x01
      let text =
        "-----BEGIN CERTIFICATE REQUEST-----\n" + altered.base64EncodedString()
        + "\n-----END CERTIFICATE REQUEST-----\n"
      #expect(rejection(text) != nil, "a flipped bit at \(position)")
    }
    for length in stride(from: 0, to: der.count, by: 31) {
      let text =
        "-----BEGIN CERTIFICATE REQUEST-----\n" + der.prefix(length).base64EncodedString()
        + "\n-----END CERTIFICATE REQUEST-----\n"
      #expect(rejection(text) != nil, "cut at \(length)")
    }
    for text in ["", "x", ca.certificatePEM, ca.privateKeyPEM, "-----BEGIN"] {
      #expect(rejection(text) != nil)
    }
  }

  @Test("A subject is compared as a whole: another attribute, value or spelling does not match")
  func subjects() throws {
    func speaks(_ subject: String) throws -> Bool {
      try CertificateRequest(pem: try pem(subject: subject))
        .hasSubject(user: "system:node:w1", groups: ["system:nodes"])
    }
    #expect(try speaks("/CN=system:node:w1/O=system:nodes"))
    #expect(try speaks("/O=system:nodes/CN=system:node:w1"))
    for subject in [
      "/CN=system:node:w1", "/O=system:nodes", "/CN=system:node:w2/O=system:nodes",
      "/CN=system:node:w1/O=system:masters", "/CN=system:node:w1/O=system:nodes/O=system:masters",
      "/CN=system:node:w1/CN=admin/O=system:nodes", "/CN=system:node:w1/O=system:nodes/OU=x",
      #"/CN=system:node:w1\/O=system:nodes"#, "/CN=System:node:w1/O=system:nodes",
    ] {
      #expect(try !speaks(subject), "\(subject)")
    }
    let proxy = try CertificateRequest(pem: try pem(subject: "/CN=system:kube-proxy"))
    #expect(proxy.hasSubject(user: "system:kube-proxy", groups: []))
    #expect(proxy.commonName == "system:kube-proxy")
  }

  @Test("Names of other hosts are found; addresses are ignored, because none is copied")
  func names() throws {
    func foreign(_ names: String) throws -> String? {
      try CertificateRequest(
        pem: try pem(["rsa:2048"], subject: "/CN=x", "-addext", "subjectAltName=\(names)")
      ).unexpectedName(beside: "w1")
    }
    #expect(try foreign("DNS:w1,IP:10.0.0.5,IP:fd00::1") == nil)
    #expect(try foreign("DNS:W1") == nil)
    for names in [
      "DNS:w2", "DNS:w1,DNS:kubernetes", "email:a@b", "URI:https://w1", "DNS:w1.example",
    ] {
      #expect(try foreign(names) != nil, "\(names)")
    }
  }

  @Test("The certificate has what the caller gives, whatever the request asks for")
  func signed() throws {
    let request = try CertificateRequest(
      pem: try pem(
        ["rsa:2048"], "-addext", "subjectAltName=DNS:w1,IP:10.9.9.9", "-addext",
        "basicConstraints=critical,CA:TRUE"))
    let from = Timestamp(seconds: 1_790_000_000)
    let (certificate, serial) = try ca.sign(
      request, commonName: "system:node:w1", organizations: ["system:nodes"],
      use: .clientAndServer, names: ["w1", "10.0.0.5"], holder: 0x0123_4567_89ab_cdef,
      random: [1, 2, 3, 4, 5, 6], from: from, lifetime: .seconds(3650 * 86_400))
    #expect(certificate.expires == from + .seconds(3650 * 86_400))
    #expect(serial.count == 20)
    let leaf = try scratch.write(certificate.pem, to: "leaf.crt")
    let root = try scratch.write(ca.certificatePEM, to: "ca.crt")
    for purpose in ["sslclient", "sslserver"] {
      let (code, text) = try run(
        "openssl",
        [
          "verify", "-x509_strict", "-attime", "\(from.seconds + 60)", "-purpose", purpose,
          "-CAfile",
          root, leaf,
        ])
      #expect(code == 0, "\(text)")
    }
    let (_, text) = try run("openssl", ["x509", "-in", leaf, "-noout", "-text"])
    #expect(text.contains("DNS:w1, IP Address:10.0.0.5") && !text.contains("10.9.9.9"))
    #expect(text.contains("CA:FALSE") && !text.contains("CA:TRUE"))
    #expect(text.contains("Key Encipherment"))
    #expect(text.contains("system:nodes") && text.contains("system:node:w1"))
    let body = certificate.pem.split(separator: "\n").dropFirst().dropLast().joined()
    let der = Array(try #require(Data(base64Encoded: body)))
    #expect(KubernetesCA.nodeID(ofCertificate: der) == 0x0123_4567_89ab_cdef)
    #expect(NodeIdentity.fingerprint(ofCertificate: der) == certificate.fingerprint)
    let admin = try ca.issueClient(commonName: "a", organizations: [])
    let other = admin.certificatePEM.split(separator: "\n").dropFirst().dropLast().joined()
    #expect(
      KubernetesCA.nodeID(
        ofCertificate: Array(try #require(Data(base64Encoded: other)))) == nil)
  }

  @Test("A certificate does not outlive its CA, and a client's is invalid for a server")
  func limits() throws {
    let (code, text) = try run(
      "openssl",
      [
        "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=10.152.183.1", "-days",
        "30", "-keyout", scratch.file("ca.key"), "-out", scratch.file("ca.crt"),
      ])
    try #require(code == 0, "\(text)")
    let short = try KubernetesCA.load(from: scratch.path)
    let now = Timestamp(seconds: Int64(Date().timeIntervalSince1970))
    let (certificate, _) = try short.sign(
      try CertificateRequest(pem: try pem(["ec", "-pkeyopt", "ec_paramgen_curve:P-256"])),
      commonName: "system:kube-proxy", organizations: [], use: .client, names: [], holder: 1,
      random: [0, 0, 0, 0, 0, 0], from: now, lifetime: .seconds(3650 * 86_400))
    #expect(certificate.expires < now + .seconds(31 * 86_400))
    let leaf = try scratch.write(certificate.pem, to: "leaf.crt")
    let verify = ["verify", "-CAfile", scratch.file("ca.crt"), "-purpose"]
    #expect(try run("openssl", verify + ["sslclient", leaf]).0 == 0)
    #expect(try run("openssl", verify + ["sslserver", leaf]).0 != 0)
  }
}
