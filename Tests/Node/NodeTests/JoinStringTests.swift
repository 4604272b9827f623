import Basics
import Testing

@testable import Membership
@testable import NodeKit
@testable import Platform

@Suite("The connection string")
struct JoinStringTests {
  static let token = "a52b54baa909416654d8b5abf67bf45d"
  static let check = "585f18449cda75b5b7c105feb4251fc1"
  static let string = "10.0.0.1:25000/\(token)/\(check)"

  static let pasted: [String] = [
    string, " \(string)\n", "\(string)/", string.uppercased(),
    "https://\(string)", "https://\(string)/", "\"\(string)\"", "'\(string)'",
    "`\(string)`", "muster join \(string)", "sudo muster join \(string) --worker",
    "$ microk8s join \(string) --worker", "muster join --worker \(string)",
    "join \(string)", "root@n2:/srv# /usr/local/bin/muster join \(string)",
    "10.0.0.1:25000/\(token)/\n\(check)",
    "10.0.0.1:25000 / \(token) / \(check)", "10.0.0.1:\r\n25000/\(token)/\(check)",
    "muster join 10.0.0.1:25000/\(token.prefix(20)) \(token.dropFirst(20))/\(check)",
    "muster join 10.0.0.1:25000/\(token)/\(check.prefix(9))\\\n  \(check.dropFirst(9)) --worker",
    "From the node you wish to join to this cluster, run the following:\nmuster join \(string)",
  ]

  @Test("The string is found in whatever was copied with it", arguments: pasted)
  func copiedText(_ text: String) throws {
    #expect(try JoinString(parsing: text).text == Self.string)
  }

  @Test(
    "A string that a chat program has changed is refused",
    arguments: [
      "“\(string)”", "**\(string)**", "<http://\(string)|\(string)>", "\(string)\u{200b}",
      "muster join \(string) \u{2014}worker", "muster join \(string) --force \u{2013}worker",
    ])
  func changedText(_ text: String) {
    #expect(throws: Failure.self) { try JoinString(parsing: text) }
  }

  @Test("The option --worker is recognized")
  func workers() {
    for option in ["--worker", "`--worker`"] {
      #expect(JoinString.isForWorker("muster join \(Self.string) \(option)"))
    }
    #expect(!JoinString.isForWorker("muster join \(Self.string)"))
  }

  @Test(
    "Texts without a string, with extra words or with a truncated string are refused with a reason",
    arguments: [
      ("nonsense", "no part of the form"), ("", "no part of the form"),
      ("\(string) worker", "other than hex digits"),
      ("10.0.0.1:25000/\(token.prefix(20))", "line break"),
      ("a_b:25000/\(token)/\(check)", "\"_\""),
      ("muster join 10.0.0.1/\(token)/\(check)", "no port"),
      ("10.0.0.1:25000/\(token)/\(check)/\(check)", "4 parts"),
    ])
  func wrong(_ text: String, _ reason: String) {
    do {
      let parsed = try JoinString(parsing: text)
      Issue.record("parsed as \(parsed)")
    } catch {
      #expect(error.exitCode == .usage && error.message.contains(reason), "\(error)")
    }
  }
}
