import Platform
import Testing

private func read(_ text: String) throws -> YAMLNode? { try YAMLDocument(Array(text.utf8)).root }

private func refusal(_ bytes: [UInt8]) -> String {
  do {
    let root = try YAMLDocument(bytes).root
    return "read: \(root.map { "\($0.content)" } ?? "nothing")"
  } catch {
    return "file\(error)"
  }
}

@Suite struct YAMLDocumentTests {
  @Test("Values know their lines and columns")
  func places() throws {
    let root = try #require(try read("# words\nname: n1\nports:\n  - 1\n  - {a: '2', b: ~}\n"))
    #expect(root.fields?.map(\.key) == ["name", "ports"])
    #expect(root.fields?.map(\.line) == [2, 3])
    #expect(root["name"]?.text == "n1")
    let ports = try #require(root["ports"]?.list)
    #expect(ports.map(\.line) == [4, 5] && ports.map(\.column) == [5, 5])
    #expect(ports[0].text == "1" && ports[1]["a"]?.text == "2" && ports[1]["b"]?.isNull == true)
    #expect(ports[1]["c"] == nil && root["name"]?["c"] == nil)
  }

  @Test(
    "A file that holds only comments is empty", arguments: ["", "\n\n", "# a\n# b", "\u{feff}"])
  func empty(text: String) throws { #expect(try read(text) == nil) }

  @Test(
    "Booleans are read in upper and lower case, with and without quotes",
    arguments: [("true", true), ("TRUE", true), ("'yes'", true), ("Off", false), ("1", nil)])
  func truth(text: String, value: Bool?) throws { #expect(try read(text)?.bool == value) }

  /// One file as different editors would save it.
  static let variants: [(name: String, bytes: [UInt8])] = {
    let text = "name: rack 7\nports:\n  - 1\n  - 2\n"
    return [
      ("as it is", Array(text.utf8)), ("byte-order mark", Array("\u{feff}\(text)".utf8)),
      ("CRLF", Array(text.replacing("\n", with: "\r\n").utf8)),
      ("quotes", Array(text.replacing("rack 7", with: "\"rack 7\"").utf8)),
      ("a pasted comment", Array("  # “ours”\u{a0}\u{2011} new\n\(text)".utf8)),
      ("a document's marks", Array("---\n\(text)...\n".utf8)),
    ]
  }()

  @Test("No value is rewritten")
  func values() throws {
    let root = try read("a: Bob’s rack – left\nb: '“x”'\nc: \"1\\u00a02\"\n")
    #expect(root?.fields?.map(\.value.text) == ["Bob’s rack – left", "“x”", "1\u{a0}2"])
    #expect(try read("a: x\u{200d}y")?["a"]?.text == "x\u{200d}y")
  }

  @Test("A file is read the same, whichever editor saved it", arguments: variants)
  func variant(name: String, bytes: [UInt8]) throws {
    let root = try #require(try YAMLDocument(bytes).root)
    #expect(root["name"]?.text == "rack 7")
    #expect(root["ports"]?.list?.map(\.text) == ["1", "2"])
  }

  @Test("An invalid file is refused with the line and the reason")
  func refusals() {
    let nested = String(repeating: "[", count: 200_000)
    var bomb = "a0: &a0 [x, x, x, x, x, x, x, x, x, x]\n"
    for level in 1...30 {
      let aliases = Array(repeating: "*a\(level - 1)", count: 10).joined(separator: ", ")
      bomb += "a\(level): &a\(level) [\(aliases)]\n"
    }
    let cases: [(bytes: [UInt8], answer: String)] = [
      (Array("a: 1\nb: [1, 2\nc: 3\n".utf8), "file:3:"),
      (Array("a: 1\n\tb: 2\n".utf8), "file:2:1: found a tab character"),
      (Array("a:\n\t- 2\n".utf8), "file:2:1: nothing can begin with a tab; lines are indented"),
      (Array("```yaml\na: 1\n```\n".utf8), "file:1:1: nothing can begin with \"`\""),
      (Array("a: 1\nb: 2\na: 3\n".utf8), "file:3:1: the key a stands here twice"),
      (Array("a: 1\n---\nb: 2\n".utf8), "file:2: a second document"),
      (Array("a: 1\nb: *c\n".utf8), "file:2:4: the alias *c has no anchor"),
      (Array("a: 1\n? [b]\n: 2\n".utf8), "file:2:3: a key must be a text"),
      (Array("a: “b”\n".utf8), "file:1: “ is a curly quote"),
      (Array("a: 1\nb: 'x\u{a0}y'\n".utf8), "file:2: this line has U+00A0"),
      (Array("a: x\u{2011}y\n".utf8), "file:1: this line has U+2011"),
      (Array("a: x\u{200b}\n".utf8), "file:1: this line has U+200B"),
      (Array("a:\n  \u{2013} x\n".utf8), "file:2: this line has U+2013"),
      (Array("# no\u{2028}a: 1\n".utf8), "file:1: this line has U+2028"),
      (Array("a: 1\rb: 2\r".utf8), "file:1: a line ends with CR alone"),
      ([0x61, 0, 0x3a, 0], "file:1: a control character"),
      (Array("a: 1\nb: Z".utf8) + [0xfc], "file:2: this is not UTF-8"),
      (Array("a: 1\nb: 2\0\0".utf8), "file:2: a control character"),
      ([0xff, 0xfe, 0x41, 0], "file:1: this is not UTF-8"),
      (Array(nested.utf8), "file:1:101: more than 100 lists"),
      (Array(bomb.utf8), "file:4:45: aliases stand for more than 10000 values"),
      ([UInt8](repeating: 35, count: (1 << 20) + 1), "file: it is larger than 1 MiB"),
    ]
    for (bytes, answer) in cases {
      let given = refusal(bytes)
      #expect(given.hasPrefix(answer), "\(given)")
    }
  }

  @Test("An alias stands for the value of its anchor")
  func aliases() throws {
    let root = try read("a: &x {b: 1}\nc: *x\nd: [*x, *x]\n")
    #expect(root?["c"]?["b"]?.text == "1" && root?["d"]?.list?.last?["b"]?.text == "1")
  }
}

@Suite struct YAMLEncoderTests {
  private struct Sample: Encodable {
    var count = 1
    var isTrue = true
    var nothing: String?
    var none: [String] = []
    var nested = [["a": 1]]
    var words: [String]
  }

  /// Texts and how they are written: without quotes if a reader takes them for a text anyway.
  static let texts = [
    ("n1", "n1"), ("muster join 10.0.0.1:25000/a5", "muster join 10.0.0.1:25000/a5"),
    ("yes", "'yes'"), ("No", "'No'"), ("null", "'null'"), ("~", "'~'"), ("", "''"),
    ("25000", "'25000'"), ("025010", "'025010'"), ("0x1f", "'0x1f'"), ("1.5", "'1.5'"),
    ("1e3", "'1e3'"), ("10:30", "'10:30'"), ("0:30", "0:30"), ("2026-11-22", "'2026-11-22'"),
    ("2026-11-22T18:26:42Z", "'2026-11-22T18:26:42Z'"), ("<<", "'<<'"), ("=", "'='"),
    ("- a", "'- a'"), ("a: b", "'a: b'"), ("a #b", "'a #b'"), ("it's", "it's"),
    ("\"q\"", "'\"q\"'"), ("[::1]:16443", "'[::1]:16443'"), ("10.0.0.1:25000", "10.0.0.1:25000"),
    ("Zürich", "\"Z\\xFCrich\""), ("line\nbreak", "'line\n\n  break'"), ("a\tb", "\"a\\tb\""),
    ("trail ", "'trail '"), ("\u{1b}[31m", "\"\\e[31m\""),
    (
      "warn: 2 voters of 3 are in one failure domain, and losing that domain stops the cluster",
      "'warn: 2 voters of 3 are in one failure domain, and losing that domain stops the\n  cluster'"
    ),
  ]

  @Test("Values are written byte for byte as scripts expect them")
  func isGolden() throws {
    let written = try YAMLEncoder().encode(Sample(words: Self.texts.map(\.0)))
    let head = "count: 1\nisTrue: true\nnone: []\nnested:\n- a: 1\nwords:\n"
    #expect(written == head + Self.texts.map { "- \($0.1)\n" }.joined())
    #expect(try read(written)?["words"]?.list?.map { $0.text ?? "" } == Self.texts.map(\.0))
  }
}
