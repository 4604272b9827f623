import Basics
import Membership
import Projections
import Testing

@Suite struct TextTests {
  @Test(
    "Ages print as kubectl prints them",
    arguments: [
      (-5000, "0s"), (0, "0s"), (5999, "5s"), (119_000, "119s"), (120_000, "2m"),
      (192_000, "3m12s"), (599_000, "9m59s"), (600_000, "10m"), (10_799_000, "179m"),
      (10_800_000, "3h"), (11_460_000, "3h11m"), (28_800_000, "8h"), (172_799_000, "47h"),
      (172_800_000, "2d"), (266_400_000, "3d2h"), (691_200_000, "8d"), (62_985_600_000, "729d"),
      (63_072_000_000, "2y"), (63_158_400_000, "2y1d"), (252_288_000_000, "8y"),
    ] as [(Int64, String)])
  func ages(milliseconds: Int64, text: String) {
    #expect(Age(.milliseconds(milliseconds)).description == text)
  }

  @Test("Contact ages below a second are in milliseconds")
  func precise() {
    #expect(Age(.milliseconds(38)).precise == "38ms")
    #expect(Age(.milliseconds(1000)).precise == "1s")
    #expect(Age(.milliseconds(-1)).precise == "0ms")
    #expect(Age(.milliseconds(Int64.max)).description.hasSuffix("y"))
  }

  @Test("Columns are as wide as their cells, and lines have no trailing spaces")
  func table() {
    let table = TextTable(header: ["A", "LONG", "C"], rows: [["aaa", "b", ""], ["", "é", "c"]])
    #expect(table.render() == "A     LONG   C\naaa   b\n      é      c\n")
    #expect(TextTable(header: ["A"]).render(indent: 2) == "  A\n")
  }

  @Test("The token list shows how each token can still be used")
  func tokens() throws {
    var builder = ClusterBuilder()
    let soon = builder.now + .seconds(60)
    for (id, uses, expires) in [(1, 1, nil), (2, 2, soon), (3, 0, soon)]
      as [(UInt64, UInt32, Timestamp?)]
    {
      builder.append(
        .tokenIssued(
          TokenIssued(
            id: TokenID(id), secrets: [.init(hash: digest(Int(id)), roles: [.worker])], uses: uses,
            expires: expires)))
    }
    builder.append(
      .nodeJoined(NodeJoined(node: record(2, at: "10.0.0.2", .worker), token: TokenID(1))))
    builder.append(.tokenRevoked(TokenRevoked(id: TokenID(3))))
    let before = TokenList(builder.cluster, now: builder.now)
    #expect(before.rows.map(\.state) == [.active, .usedUp, .active, .revoked])
    let list = TokenList(builder.cluster, now: soon)
    #expect(list.rows.map(\.state) == [.active, .usedUp, .expired, .revoked])
    try expect(list.table().render(), matches: "microk8s/tokens.txt")
  }
}
