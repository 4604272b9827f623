import Basics
import Testing
import X509

@testable import Transport

@Suite("Two Kubernetes CAs during a rotation")
struct CARotationTests {
  private let old: KubernetesCA
  private let new: KubernetesCA
  private let trusted: KubernetesCA
  private let signing: KubernetesCA

  init() throws {
    old = try .generate()
    new = try .generateSuccessor()
    trusted = try old.trusting(new)
    signing = try #require(trusted.signing(with: new.fingerprint))
  }

  @Test("Tokens are signed with the key of the signing CA, and verified with both")
  func serviceAccounts() throws {
    let first = try old.serviceAccountKey()
    let second = try new.serviceAccountKey()
    #expect(first != second)
    #expect(try trusted.serviceAccountKey() == (first.0, first.1 + second.1))
    #expect(try signing.serviceAccountKey() == (second.0, second.1 + first.1))
  }

  @Test("The previous CA vouches for the new one once that signs", arguments: [false, true])
  func crossCertificate(isDerived: Bool) throws {
    func own(_ root: KubernetesCA) throws -> KubernetesCA {
      isDerived ? try root.datastoreCA() : root
    }
    func chain(_ root: KubernetesCA) throws -> [String] {
      let issued = try own(root).issueServer(addresses: [])
      return try Certificate.all(inPEM: issued.certificatePEM).map(\.issuer.description)
    }
    let names = try [old, new].map { try own($0).certificate.subject.description }
    #expect(names[0] != names[1])
    #expect(try chain(trusted) == [names[0]])
    #expect(try chain(signing) == [names[1], names[0]])
    #expect(try chain(signing.parts[0]) == [names[1]])
    let text = try own(signing).certify("a", names: [], until: Timestamp(seconds: 4_000_000_000))
    #expect(CertifiedKey(pem: text)?.isSigned(by: try own(new).certificatePEM) == true)
  }

  @Test("A candidate that is replaced is not trusted any more")
  func replacedCandidate() throws {
    let other = try KubernetesCA.generateSuccessor()
    let both = try trusted.trusting(other)
    let expected = [old.fingerprint, other.fingerprint]
    #expect(both.parts.map(\.fingerprint) == expected)
    #expect(Set(KubernetesCA.certificates(inPEM: both.certificatePEM).keys) == Set(expected))
  }
}
