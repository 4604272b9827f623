import Foundation
import Replay
import Testing

@testable import NodeKit

@Suite("The comparison of replicas")
struct ReplicasTests {
  private func answer(_ replicas: [String]) throws -> ReplicasAnswer {
    try JSONDecoder().decode(
      ReplicasAnswer.self,
      from: Data("{\"index\":7,\"replicas\":[\(replicas.joined(separator: ","))]}".utf8))
  }

  private func replica(_ name: String, version: String, state: String, more: String = "") -> String
  {
    """
    {"name":"\(name)","answer":{"name":"\(name)","applied":7,"hash":"aa","version":"\(version)",
    "digests":{"index":7,"entries":[{"name":"state","digest":"\(state)"}]}\(more)}}
    """
  }

  @Test("States are compared only between equal versions, since their format may differ")
  func versions() throws {
    let same = try answer([
      replica("n1", version: "1", state: "a"), replica("n2", version: "1", state: "a"),
      replica("n3", version: "1", state: "b"),
    ])
    #expect(same.comparison.historyCheck.isGood == true)
    let states = try #require(same.comparison.statesCheck)
    #expect(states.isGood == false && states.words.hasPrefix("n3 differs from the others in state"))
    #expect(same.comparison.outliers == ["n3"])
    let mixed = try answer([
      replica("n1", version: "1", state: "a"), replica("n2", version: "1", state: "a"),
      replica("n3", version: "2", state: "b"),
    ])
    #expect(mixed.comparison.historyCheck.isGood == true && mixed.comparison.outliers.isEmpty)
    let unknown = try #require(mixed.comparison.statesCheck)
    #expect(unknown.isGood == nil)
    #expect(unknown.words.contains("their programs are of versions 1 and 2"))
    let late = try answer([
      replica("n1", version: "1", state: "a"),
      replica("n2", version: "1", state: "b").replacing("\"index\":7", with: "\"index\":8"),
    ])
    #expect(late.comparison.statesCheck?.isGood == .some(nil) && late.comparison.outliers.isEmpty)
  }

  @Test("The result names nodes with a damaged log, and nodes that could not verify theirs")
  func proof() throws {
    let answer = try answer([
      replica("n1", version: "1", state: "a", more: ",\"verified\":7"),
      replica("n2", version: "1", state: "a", more: ",\"verified\":3,\"damage\":\"index 4: x\""),
      replica("n3", version: "1", state: "a"),
    ])
    let check = try #require(answer.comparison.chainsCheck)
    #expect(check.isGood == false)
    #expect(check.words.hasPrefix("the log of n2 is damaged: index 4: x. Stop that node"))
    #expect(check.words.contains("anew by n1; n3 compared what it has stored only"))
  }
}
