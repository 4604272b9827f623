import Basics
import FoundationEssentials
import Membership
import Testing

@Suite struct SettingTableTests {
  @Test("Each row has a name of its own, and defaults that the log accepts")
  func wellFormed() {
    for row in SettingTable.recorded {
      #expect(SettingTable.named.count { $0.name == row.name } == 1)
      #expect(SettingKey.flag(row.name) == nil && !row.name.hasPrefix(SettingKey.registry))
      #expect(SettingTable.removed[row.name] == nil, "an old log has another meaning for it")
      #expect(SettingKey.problem(Setting(row.name, row.defaultValue)) == nil)
    }
  }

  @Test(
    "A typed value gets one spelling, and the log takes no other",
    arguments: [
      ("failover", "true", "on"), ("dns", "yes", "on"), ("hardening", "OFF", "off"),
      ("network", "Tunnel", "tunnel"), ("network", "False", "off"),
      ("api-names", "a.example, 10.0.0.9", "a.example,10.0.0.9"),
      ("cluster-domain", "Edge.Internal", "edge.internal"),
      ("pod-range", "10.42.0.0/16, fd00:1::/56", "10.42.0.0/16,fd00:1::/56"),
      ("registry.docker.io", "https://a , https://b", "https://a,https://b"),
      ("load-balancer-pool", "10.0.0.200-220, 10.0.1.0/30", "10.0.0.200-10.0.0.220,10.0.1.0/30"),
      ("load-balancer-pool", "10.0.0.7 - 10.0.0.9", "10.0.0.7-10.0.0.9"),
      ("load-balancer-pool", "fd00::10-1f", "fd00::10-fd00::1f"),
    ])
  func spellings(key: String, typed: String, recorded: String) {
    let expected = Setting(key, recorded)
    #expect(Setting(typed: "\(key) = \(typed)") == expected)
    #expect(Setting(key, typed: recorded) == expected)
    #expect(SettingKey.problem(expected) == nil)
    #expect(SettingKey.problem(Setting(key, typed)) != nil)
  }

  @Test("An unclear value is refused, and that of a flag stays as it is")
  func noGuessing() {
    for pool in ["10.0.0.220-200", "10.0.0.200-256", "10.0.0.1 0", "10.0.0.1-", "-", "1-2", ""] {
      #expect(SettingKey.problem(Setting(SettingKey.pool, typed: pool)) != nil, "\(pool)")
    }
    #expect(SettingKey.problem(Setting("dns", typed: "tunnel")) != nil)
    #expect(Setting(typed: "kubelet.node-labels=a=YES, b")?.value == "a=YES, b")
  }

  @Test("The policy takes each value as it prints it")
  func policyRoundTrip() throws {
    let wanted = Policy(
      voters: 5, standbys: 1, suspectAfter: 20_000, recoverAfter: 120_000, spread: false,
      datastoreLimit: 1536)
    var policy = Policy()
    for row in SettingTable.policy {
      policy = policy.changed(by: try #require(row.change(to: row.value(wanted))))
    }
    #expect(policy == wanted)
  }

  @Test("A release may have a v before it and MicroK8s's stable channel behind it")
  func releases() {
    for text in ["1.34", "v1.34", "1.34/stable"] { #expect(TypedValue.release(text) == "1.34") }
    for text in ["1.34/edge", "latest/stable", "./1.34"] {
      #expect(TypedValue.release(text) == nil)
    }
  }

  @Test("The manual's table has the rows")
  func manual() throws {
    var root = URL(filePath: #filePath)
    for _ in 0..<4 { root.deleteLastPathComponent() }
    let page = root.appending(path: "Sources/Manual/Reference/Settings.md")
    var paragraphs = String(decoding: try Data(contentsOf: page), as: UTF8.self)
      .split(separator: "\n\n").map(String.init)
    let place = try #require(paragraphs.firstIndex { $0.hasPrefix("| Setting |") })
    let header = [
      "| Setting | Meaning | Value | Default | Restarts |",
      "|---|---|---|---|---|",
    ]
    let table = (header + SettingTable.all.map(line)).joined(separator: "\n")
    if ProcessInfo.processInfo.environment["UPDATE_GOLDEN"] == "1" {
      paragraphs[place] = table
      try Data(paragraphs.joined(separator: "\n\n").utf8).write(to: page)
    }
    let isCurrent = paragraphs[place] == table
    #expect(isCurrent, "UPDATE_GOLDEN=1 rewrites the table in Settings.md")
  }

  private func line(for row: SettingDefinition) -> String {
    let name = row.page.map { "[`\(row.name)`](../\($0))" } ?? "`\(row.name)`"
    let value = row.setBy.map { "set by `\($0)`" } ?? row.syntax.summary
    var restarts = row.restarts.map(\.rawValue).joined(separator: ", ")
    if row.name == "COMPONENT.FLAG" { restarts = "that component" }
    if row.setBy != nil { restarts = "" }
    return "| \(name) | \(row.help) | \(value) | \(row.defaultValue ?? "") | \(restarts) |"
  }
}
