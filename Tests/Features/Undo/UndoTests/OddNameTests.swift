import Basics
import Membership
import Platform
import Testing
import UndoFeature

@testable import Replay

@Suite struct OddNameTests {
  private static let names = [
    "a'\u{301}; echo b", "\u{600}' b", "a\tb'\\", "a\r\n\u{9b}\u{202e}", "\u{600}<\u{338}$(echo b)",
  ]

  @Test("A name stays the same in printed advice, in an event and on the page", arguments: names)
  func text(_ name: String) async throws {
    let odd = key("poddisruptionbudgets/team/" + name)
    #expect(isPrintable(odd.arguments) && isPrintable(odd.description))
    let words = try await LocalMachine.run(["bash", "-c", "printf '%s|' \(odd.arguments)"])
    #expect(words == "poddisruptionbudgets/\(name)|-n|team|")
    #expect(!hasControlCharacters(odd.recorded) && ObjectKey(recorded: odd.recorded) == odd)
    #expect(!TimelinePage.escapedForScript(.string(name)).utf8.contains(UInt8(ascii: "<")))
  }

  @Test("Names that only look alike are two objects")
  func twins() { #expect(Set([key("roles/a/\u{e9}"), key("roles/a/e\u{301}")]).count == 2) }
}
