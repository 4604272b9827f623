import Basics
import Foundation
import Membership
import Testing

@testable import Kubernetes
@testable import NodeKit
@testable import Platform

@Suite struct ProviderReaderTests {
  private static let beforeServers = """
    tcp:
      routers:
        Router-1:
          rule: HostSNI(`*`)
          service: kube-apiserver
          tls:
            passthrough: true
      services:
        kube-apiserver:
          loadBalancer:
            servers:

    """

  private func file(_ lines: String...) -> [UInt8] {
    Array((Self.beforeServers + lines.map { "        \($0)\n" }.joined()).utf8)
  }

  private func read(_ bytes: [UInt8]) throws -> [String] {
    try ProviderReader.addresses(bytes, file: "p.yaml").map(\.description)
  }

  private func refusal(_ bytes: [UInt8]) -> String {
    do {
      return "accepted: \(try read(bytes))"
    } catch {
      return "\(error)"
    }
  }

  @Test("files written by MicroK8s and by people are parsed")
  func good() throws {
    #expect(
      try read(file("- address: 127.0.0.1:17002", "- address: '[::1]:17003'"))
        == ["127.0.0.1:17002", "[::1]:17003"])
    #expect(try read(file("- address: \"api.lan:6443\"", "  weight: 1")) == ["api.lan:6443"])
    let crlf = String(decoding: file("- address: 10.0.0.1:1"), as: UTF8.self)
      .replacingOccurrences(of: "\n", with: "\r\n")
    #expect(try read(Array(crlf.utf8)) == ["10.0.0.1:1"])
    #expect(try read(Array(("\u{feff}---\n" + crlf).utf8)) == ["10.0.0.1:1"])
    let json = #"""
      {"tcp": {"services": {"kube-apiserver": {"loadBalancer": {"servers": [{"address": "a:1"}]}}}}}
      """#
    #expect(try read(Array(json.utf8)) == ["a:1"])
  }

  @Test(
    "the error for an invalid address has its line",
    arguments: [
      ("10.0.0.1", "has no port"), ("fd00::1:16443", "[ADDRESS]:PORT"),
      ("10.0.0.1:0", "range 1-65535"), ("10.0.0.1:99999", "range 1-65535"),
      ("https://10.0.0.1:16443", "not a URL"), ("10.0.0.1:1, 10.0.0.2:1", "a line of its own"),
      ("null", ""), ("16443", "has no port"), ("10.0.0.1:", ""),
      ("''", ""), ("10.0.0.1:16443x", "not a number"), ("10.0.0.256:1", ""),
    ])
  func badAddress(text: String, reason: String) {
    let error = refusal(file("- address: 10.0.0.9:16443", "- address: \(text)"))
    #expect(error.hasPrefix("p.yaml:13:"), "\(error)")
    #expect(reason.isEmpty || error.contains(reason), "\(error)")
  }

  @Test("files that traefik would read as an empty or incomplete list are refused")
  func malformed() {
    let cases: [(bytes: [UInt8], line: String, reason: String)] = [
      (file("- address: 10.0.0.1:1", "- address: 10.0.0.1:1"), ":13:", "listed twice"),
      (file("- adress: 10.0.0.1:1"), ":12:", "needs an address"),
      (file("- 10.0.0.1:1"), ":12:", "needs an address"),
      (file("  []"), ":12:", "empty"),
      (Array(Self.beforeServers.utf8), ":11:", "not a list"),
      ([], "", "empty"), (Array("# only words\n".utf8), "", "empty"),
      (Array("tcp:\n  routers: {}\n".utf8), ":2:", "services is missing"),
      (file("- address: 10.0.0.1:1\u{0}\u{0}"), ":12:", "control character"),
      (file("- address: @x"), ":12:", ""), (file("- address: 'open"), "", ""),
      (Array(("tcp: {}\n" + Self.beforeServers).utf8), "", "twice"),
      ([0xff, 0xfe, 0x00], "", "UTF-8"),
      (file("- *a"), ":12:", "alias"),
      ([UInt8](repeating: 35, count: (1 << 20) + 1), "", "1 MiB"),
    ]
    for (bytes, line, reason) in cases {
      let error = refusal(bytes)
      #expect(error.hasPrefix("p.yaml\(line)"), "\(error)")
      #expect(reason.isEmpty || error.contains(reason), "\(error)")
    }
  }

  @Test("a thousand randomly changed files are parsed or refused without a crash")
  func mutants() {
    var seed: UInt64 = 1
    func random(below bound: Int) -> Int {
      seed = seed &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
      return Int(seed >> 33) % bound
    }
    let good = file("- address: 10.0.0.1:16443", "- address: '[fd00::1]:16443'")
    var accepted = 0
    for _ in 0..<1000 {
      var bytes = good
      for _ in 0...random(below: 3) {
        switch random(below: 3) {
        case 0: bytes[random(below: bytes.count)] = UInt8(random(below: 256))
        case 1: bytes.removeLast(min(random(below: 40), bytes.count - 1))
        default: bytes.insert(UInt8(random(below: 128)), at: random(below: bytes.count))
        }
      }
      let addresses = (try? ProviderReader.addresses(bytes, file: "p.yaml")) ?? []
      accepted += addresses.isEmpty ? 0 : 1
    }
    #expect(accepted > 0 && accepted < 1000)
  }
}

@Suite struct ProviderWriterTests {
  private func addresses(_ texts: String...) -> [Address] { texts.compactMap { Address($0) } }

  private func text(_ servers: [Address], _ old: String?) throws -> String {
    String(
      decoding: try ProviderWriter.text(
        servers, replacing: old.map { Array($0.utf8) }, file: "p.yaml"), as: UTF8.self)
  }

  private let golden = try? String(
    contentsOf: URL(filePath: #filePath).appending(
      path: "../../../../Fixtures/microk8s/provider.yaml"
    ).standardizedFileURL, encoding: .utf8)

  @Test("new and refreshed files equal MicroK8s's, byte for byte")
  func isGolden() throws {
    let servers = addresses("127.0.0.1:17003", "127.0.0.1:17002")
    #expect(try text(servers, nil) == golden)
    let other = try text(addresses("10.0.0.1:16443", "[fd00::1]:16443", "10.0.0.3:16443"), golden)
    #expect(try text(servers, other) == golden)
  }

  @Test("a file whose servers were all lost keeps its other lines, and gets new servers")
  func emptied() throws {
    let old = "# ours\n" + (try #require(golden))
    let empty = String(
      decoding: try #require(ProviderWriter.withoutServers(Array(old.utf8))), as: UTF8.self)
    #expect(!empty.contains("address"))
    #expect(try text(addresses("127.0.0.1:17003", "127.0.0.1:17002"), empty) == old)
  }

  @Test("an operator's comments, health check, transport and other service are kept")
  func foreign() throws {
    let old = """
      # ours
      tcp:
        serversTransports:
          slow:
            dialTimeout: 5s  # a far host
        services:
          kube-apiserver:
            loadBalancer:
              serversTransport: slow
              servers:
                - address: "10.0.0.1:16443"
                  tls: false
                # the second
                - address: "10.0.0.2:16443"
              healthCheck:
                interval: 1s
          other: {loadBalancer: {servers: [{address: "10.0.0.9:1"}]}}

      """
    let new = try text(addresses("10.0.0.3:16443"), old).split(separator: "\n")
    let expected = old.split(separator: "\n")
    #expect(new.prefix(10) == expected.prefix(10))
    #expect(new[10] == "          - address: 10.0.0.3:16443")
    #expect(new.dropFirst(11) == expected.suffix(3))
  }

  @Test("a file with Unicode line separators, which would shift the lines, is written anew")
  func separators() throws {
    let old = try #require(golden)
    for separator in ["\u{85}", "\u{2028}", "\u{2029}"] {
      let comments = String(repeating: "# ours\(separator)", count: 30)
      let new = try text(addresses("10.0.0.3:16443"), comments + "\n" + old)
      #expect(try new == text(addresses("10.0.0.3:16443"), old))
    }
  }

  @Test("a list in YAML's flow style is replaced too, and the other keys are kept")
  func flow() throws {
    let old = """
      tcp: {services: {kube-apiserver: {loadBalancer:
        {terminationDelay: 5, servers: [{address: "a:1"}]}}}}
      """
    let new = try text(addresses("b:2", "[::1]:3"), old)
    #expect(new.contains("terminationDelay: 5"))
    #expect(
      try ProviderReader.addresses(Array(new.utf8), file: "").map(\.description).sorted()
        == ["[::1]:3", "b:2"])
  }

  @Test("additions are kept in a file with a byte-order mark and other line ends")
  func saved() throws {
    let old = try #require(golden).replacing(
      "servers:", with: "terminationDelay: 5  # ours\n        servers:")
    let new = try text(addresses("b:2"), "\u{feff}" + old.replacing("\n", with: "\r\n"))
    #expect(new.contains("\n        terminationDelay: 5  # ours\n"))
    #expect(new.hasSuffix("servers:\n        - address: b:2\n"))
  }

  @Test("an unreadable file is replaced by a valid one, and an empty list is never written")
  func broken() throws {
    #expect(try text(addresses("127.0.0.1:17003", "127.0.0.1:17002"), "tcp: [") == golden)
    #expect(throws: (any Error).self) { try text([], golden) }
  }
}

@Suite struct ProxyArgumentsTests {
  @Test(
    "the refresh interval is parsed as MicroK8s and people write it",
    arguments: [
      ("--refresh-interval 0\n", 0), ("--refresh-interval 0s", 0), ("--refresh-interval=45s", 45),
      ("--kubeconfig ${X}/y\n--refresh-interval \"1m30s\"\r\n", 90), ("", 30),
      ("# --refresh-interval 0\n", 30), ("\u{feff}--refresh-interval 0\n", 0),
      ("--traefik-config /x/traefik.yaml --refresh-interval 0\n", 0),
      ("--refresh-interval=0 --kubeconfig \"/my files/x\"", 0), ("--refresh-interval\n0\n", 0),
      ("--kubeconfig x \\\n  --refresh-interval 5s\t# --refresh-interval 0", 5),
    ])
  func good(text: String, seconds: Int64) throws {
    let arguments = try ProxyArguments.parse(Array(text.utf8), file: "args")
    #expect(arguments == ProxyArguments(refreshInterval: .seconds(seconds)))
  }

  @Test(
    "a flag that a word processor has changed is refused, and does not unpin the list",
    arguments: [
      "\u{2013}refresh-interval 0", "--refresh\u{2011}interval 0", "--refresh-interval “0”",
    ])
  func changed(text: String) {
    #expect(throws: Failure.self) { try ProxyArguments.parse(Array(text.utf8), file: "args") }
  }

  @Test("the message about a misspelt option has the file and the line")
  func misspelt() throws {
    let text = "--kubeconfig x\n--refresh-intervall 0\n"
    let arguments = try ProxyArguments.parse(Array(text.utf8), file: "args")
    #expect(arguments.refreshInterval == .seconds(30))
    #expect(arguments.unknownFlags.map { $0.hasPrefix("args:2: \"refresh-intervall\"") } == [true])
  }

  @Test(
    "the error for an invalid interval has the file and the line",
    arguments: ["soon", "", "-5s", "1.5s"])
  func bad(text: String) {
    let error = #expect(throws: Failure.self) {
      try ProxyArguments.parse(Array("--x y\n--refresh-interval \(text)\n".utf8), file: "args")
    }
    #expect("\(error.map { "\($0)" } ?? "")".hasPrefix("args:2: --refresh-interval"))
  }
}

@Suite struct WorkerStateTests {
  private func server(_ number: Int) -> EndpointsAnswer.ListedServer {
    .init(
      node: "\(number)", name: "n\(number)", apiserver: "10.0.0.\(number):16443",
      cluster: "10.0.0.\(number):25000", key: "\(number)")
  }

  private func list(_ index: UInt64, _ numbers: ClosedRange<Int>, incarnation: UInt64 = 1)
    -> EndpointsAnswer
  {
    EndpointsAnswer(
      cluster: "c", incarnation: incarnation, index: index, servers: numbers.map(server))
  }

  @Test("earlier servers are kept across restarts, those of the join forever")
  func seeds() throws {
    var state = WorkerState(list(1, 1...1))
    for index in 2...200 {
      state = try #require(state.updated(with: list(UInt64(index), index...(index + 1))))
      state = try WorkerState(parsing: try state.encoded())
    }
    #expect(state.list == list(200, 200...201))
    #expect(state.earlier.first?.key == "1")
    #expect(state.earlier.count == 63 && state.earlier.last?.key == "199")
    let joined = try WorkerState(parsing: try JSON.encode(list(1, 1...3)))
    #expect(joined == WorkerState(list(1, 1...3)), "as a join writes it")
  }

  @Test("old and empty lists, and those of another cluster or incarnation, are ignored")
  func staleness() {
    let state = WorkerState(list(10, 1...3))
    #expect(state.updated(with: list(10, 4...5)) == nil)
    #expect(state.updated(with: list(9, 4...5)) == nil)
    #expect(state.updated(with: list(11, 4...5, incarnation: 0)) == nil)
    var other = list(11, 4...5)
    other.cluster = "d"
    #expect(state.updated(with: other) == nil)
    other = list(11, 4...5)
    other.servers = []
    #expect(state.updated(with: other) == nil)
    #expect(state.updated(with: list(11, 4...5))?.list.servers.count == 2)
  }

  @Test("an older list is accepted if a leader confirms that it is the current one")
  func restored() {
    let state = WorkerState(list(10, 1...3))
    var restored = list(4, 1...1)
    restored.isRestored = true
    #expect(state.updated(with: restored)?.list == list(4, 1...1))
    restored.cluster = "d"
    #expect(state.updated(with: restored) == nil)
  }
}
