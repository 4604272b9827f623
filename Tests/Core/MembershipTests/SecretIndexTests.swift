import Basics
import Testing

@testable import Membership

@Suite struct SecretIndexTests {
  private func digest(_ number: UInt8) throws -> Digest {
    try #require(Digest(bytes: [UInt8](repeating: number, count: 32)))
  }

  private func token(_ id: UInt64, secret: UInt8) throws -> Token {
    let secrets = [TokenIssued.Secret(hash: try digest(secret), roles: [.worker])]
    return Token(
      issued: TokenIssued(id: TokenID(id), secrets: secrets, uses: 1, expires: nil), index: id,
      time: Timestamp(milliseconds: 0), actor: "root")
  }

  @Test("A secret leads to its newest token, wherever the checkpoint was", arguments: 0...3)
  func newest(restored: Int) throws {
    let tokens = try [token(1, secret: 7), token(2, secret: 8), token(3, secret: 7)]
    var index = SecretIndex(Array(tokens[..<restored]), isEnabled: true)
    for token in tokens[restored...] { index.add(token.issued) }
    let found = try [7, 8, 9].map { index.find(try digest($0)) { nil } }
    #expect(found == [TokenID(3), TokenID(2), nil])
  }
}
