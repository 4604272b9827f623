package import Basics
import Crypto
import Membership

/// Lets a machine verify a server by the secret of an invitation alone, which was agreed on before
/// the server had a certificate. The secret itself is sent only once the certificate is verified.
package struct InvitationProof: Sendable {
  private let digest: Basics.Digest

  /// - Parameter digest: that of the secret, which is all that the log has.
  package init(_ digest: Basics.Digest) { self.digest = digest }

  /// Names the invitation to the server.
  package var id: String { code("id") }

  /// Returns the server's answer: the CHECK of its connection string, and the proof for it.
  package func answer(check: String) -> String { "\(check) \(code("check \(check)"))" }

  /// Returns the CHECK in an answer; nil if its sender does not know the invitation.
  package func check(in text: String) -> String? {
    let check = String(text.prefix { $0 != " " })
    return Basics.Digest(secret: text) == Basics.Digest(secret: answer(check: check))
      ? check : nil
  }

  private func code(_ text: String) -> String {
    hex(
      HMAC<SHA256>.authenticationCode(
        for: Array("muster invitation \(text)".utf8), using: SymmetricKey(data: digest.bytes)))
  }
}
