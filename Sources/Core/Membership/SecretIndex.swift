import Basics

/// Finds the newest token for the first 64 bits of a secret's digest. It is derived from the
/// tokens, so it does not affect whether two states are equal.
struct SecretIndex: Equatable, Sendable {
  /// The tokens of a checkpoint. This table never changes, so copies of the state share it.
  private var restored: [UInt64: TokenID] = [:]
  private var later: SecondaryIndex<UInt64, TokenID>

  init(_ tokens: [Token], isEnabled: Bool) {
    later = SecondaryIndex(isEnabled: isEnabled)
    guard isEnabled else { return }
    restored.reserveCapacity(2 * tokens.count)
    for token in tokens {
      for secret in token.issued.secrets { restored[secret.hash.words[0]] = token.id }
    }
  }

  static func == (a: SecretIndex, b: SecretIndex) -> Bool { true }

  /// - Parameter search: finds the id without the index.
  func find(_ secret: Digest, search: () -> TokenID?) -> TokenID? {
    later.find(secret.words[0], search: search) ?? restored[secret.words[0]]
  }

  mutating func add(_ issued: TokenIssued) {
    for secret in issued.secrets { later.set(secret.hash.words[0], to: issued.id) }
  }
}
