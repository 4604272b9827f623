import Foundation
import TestSupport
import Testing

@testable import Transport

@Suite struct KubernetesCATests {
  @Test("a CA is stored and loaded unchanged, and its key file is private")
  func roundTrip() throws {
    let scratch = try ScratchDirectory()
    let made = try KubernetesCA.generate()
    try made.store(in: scratch.file("kubernetes"))
    let loaded = try KubernetesCA.load(from: scratch.file("kubernetes"))
    #expect(loaded.certificatePEM == made.certificatePEM)
    #expect(loaded.privateKeyPEM == made.privateKeyPEM)
    #expect(try scratch.mode("kubernetes/ca.key") == 0o600)
    #expect(try scratch.mode("kubernetes/ca.crt") == 0o644)
    try FileManager.default.setAttributes(
      [.posixPermissions: 0o644], ofItemAtPath: scratch.file("kubernetes/ca.key"))
    #expect {
      try KubernetesCA.load(from: scratch.file("kubernetes"))
    } throws: { "\($0)".contains("chmod 600") }
  }

  @Test("texts that are not a CA and its key are refused")
  func mismatches() throws {
    let one = try KubernetesCA.generate()
    let other = try KubernetesCA.generate()
    let leaf = try one.issueServer(addresses: [])
    #expect(throws: IdentityError.self) {
      try KubernetesCA(
        certificatePEM: one.certificatePEM, privateKeyPEM: other.privateKeyPEM)
    }
    #expect(throws: IdentityError.self) {
      try KubernetesCA(
        certificatePEM: leaf.certificatePEM, privateKeyPEM: leaf.privateKeyPEM)
    }
    #expect(throws: IdentityError.self) {
      try KubernetesCA(certificatePEM: "", privateKeyPEM: one.privateKeyPEM)
    }
  }

  @Test("a CA made by openssl is accepted unchanged", .enabled(if: hasOpenSSL, "needs openssl"))
  func foreign() throws {
    let scratch = try ScratchDirectory()
    let key = scratch.file("ca.key")
    let certificate = scratch.file("ca.crt")
    let steps = [
      ["ecparam", "-name", "prime256v1", "-genkey", "-out", key],
      ["req", "-x509", "-new", "-key", key, "-subj", "/CN=a", "-text", "-out", certificate],
    ]
    for step in steps { try #require(try run("openssl", step).0 == 0) }
    let ca = try KubernetesCA(
      certificatePEM: String(contentsOfFile: certificate, encoding: .utf8),
      privateKeyPEM: String(contentsOfFile: key, encoding: .utf8))
    _ = try ca.issueServer(addresses: [])
  }

  @Test("of two certificates in ca.crt the one that matches the key signs, and both are trusted")
  func renewal() async throws {
    let old = try KubernetesCA.generate()
    let new = try KubernetesCA.generate()
    for both in [
      old.certificatePEM + new.certificatePEM,
      "the next one:\n" + new.certificatePEM + "\n" + old.certificatePEM,
    ] {
      for signer in [old, new] {
        let ca = try KubernetesCA(
          certificatePEM: both, privateKeyPEM: signer.privateKeyPEM)
        #expect(ca.certificatePEM == both)
        let issued = try ca.issueClient(commonName: "a", organizations: [])
        func der(_ pem: String) throws -> [UInt8] {
          let body = pem.split(separator: "\n").dropFirst().dropLast().joined()
          return Array(try #require(Data(base64Encoded: body)))
        }
        #expect(await signer.hasSigned(clientCertificate: try der(issued.certificatePEM)))
        for other in [old, new] {
          let client = try other.issueClient(commonName: "b", organizations: [])
          #expect(await ca.hasSigned(clientCertificate: try der(client.certificatePEM)))
        }
      }
      #expect(throws: IdentityError.self) {
        try KubernetesCA(
          certificatePEM: both, privateKeyPEM: KubernetesCA.generate().privateKeyPEM)
      }
      _ = try CertificateDates.validity(ofPEM: both)
    }
  }

  @Test(
    "of two certificates for one key the one that expires last signs",
    .enabled(if: hasOpenSSL, "needs openssl"))
  func sameKey() throws {
    let scratch = try ScratchDirectory()
    let key = scratch.file("ca.key")
    try #require(
      try run("openssl", ["ecparam", "-name", "prime256v1", "-genkey", "-out", key]).0 == 0)
    let texts = try ["2", "400"].map { days in
      let path = scratch.file("\(days).crt")
      let request = ["req", "-x509", "-new", "-key", key, "-subj", "/CN=a", "-days", days]
      try #require(try run("openssl", request + ["-out", path]).0 == 0)
      return try String(contentsOfFile: path, encoding: .utf8)
    }
    for both in [texts[0] + texts[1], texts[1] + texts[0]] {
      let issued = try KubernetesCA(
        certificatePEM: both, privateKeyPEM: String(contentsOfFile: key, encoding: .utf8)
      ).issueClient(commonName: "b", organizations: [])
      let leaf = try scratch.write(issued.certificatePEM, to: "leaf.crt")
      let check = try run("openssl", ["x509", "-in", leaf, "-noout", "-checkend", "864000"])
      #expect(check.0 == 0, "it expires within ten days")
    }
  }

  @Test(
    "openssl accepts a server certificate for every name and address, and for no other",
    .enabled(if: hasOpenSSL, "needs openssl"))
  func serverCertificate() throws {
    let scratch = try ScratchDirectory()
    let ca = try KubernetesCA.generate()
    let issued = try ca.issueServer(addresses: ["10.1.2.3", "fd00::7", "api.example"])
    let root = try scratch.write(ca.certificatePEM, to: "ca.crt")
    let leaf = try scratch.write(issued.certificatePEM, to: "leaf.crt")
    func verify(_ arguments: String...) throws -> Bool {
      try run(
        "openssl",
        ["verify", "-x509_strict", "-purpose", "sslserver", "-CAfile", root]
          + arguments + [leaf]
      ).0 == 0
    }
    for ip in ["127.0.0.1", "::1", "10.1.2.3", "fd00::7"] {
      #expect(try verify("-verify_ip", ip), "\(ip)")
    }
    for name in ["localhost", "kubernetes", "kubernetes.default.svc", "api.example"] {
      #expect(try verify("-verify_hostname", name), "\(name)")
    }
    #expect(try !verify("-verify_ip", "10.1.2.4"))
    #expect(try !verify("-verify_hostname", "other.example"))
    let stranger = try scratch.write(
      KubernetesCA.generate().certificatePEM, to: "stranger.crt")
    #expect(try run("openssl", ["verify", "-CAfile", stranger, leaf]).0 != 0)
  }

  @Test(
    "openssl finds user and groups in a client certificate, and rejects it for a server",
    .enabled(if: hasOpenSSL, "needs openssl"))
  func clientCertificate() throws {
    let scratch = try ScratchDirectory()
    let ca = try KubernetesCA.generate()
    let issued = try ca.issueClient(commonName: "admin", organizations: ["system:masters"])
    let root = try scratch.write(ca.certificatePEM, to: "ca.crt")
    let leaf = try scratch.write(issued.certificatePEM, to: "leaf.crt")
    let verify = ["verify", "-x509_strict", "-CAfile", root, "-purpose"]
    #expect(try run("openssl", verify + ["sslclient", leaf]).0 == 0)
    #expect(try run("openssl", verify + ["sslserver", leaf]).0 != 0)
    let (_, subject) = try run("openssl", ["x509", "-in", leaf, "-noout", "-subject"])
    #expect(subject.contains("system:masters"))
    #expect(subject.contains("admin"))
  }

  @Test(
    "a CA that the operator provides may have an RSA key",
    .enabled(if: hasOpenSSL, "needs openssl"))
  func foreignCA() throws {
    let scratch = try ScratchDirectory()
    let (status, text) = try run(
      "openssl",
      [
        "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=10.152.183.1", "-days",
        "3650", "-keyout", scratch.file("ca.key"), "-out", scratch.file("ca.crt"),
      ])
    #expect(status == 0, "\(text)")
    let ca = try KubernetesCA.load(from: scratch.path)
    let issued = try ca.issueServer(addresses: ["10.1.2.3"])
    let leaf = try scratch.write(issued.certificatePEM, to: "leaf.crt")
    let (verified, reason) = try run(
      "openssl", ["verify", "-CAfile", scratch.file("ca.crt"), "-verify_ip", "10.1.2.3", leaf])
    #expect(verified == 0, "\(reason)")
  }
}
