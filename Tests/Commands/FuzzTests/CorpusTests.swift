import Foundation
import Testing

@Suite("The inputs that tools/fuzz begins with, and those that have failed there")
struct CorpusTests {
  private static let corpus = URL(filePath: #filePath)
    .appending(path: "../../../../Fixtures/corpus").standardized

  @Test("Each input in Fixtures/corpus passes its target")
  func inputsPass() async throws {
    let names = try FileManager.default.contentsOfDirectory(atPath: Self.corpus.path)
    #expect(!names.isEmpty)
    for name in names {
      let target = try #require(FuzzTargets.all[name], "there is no target \(name)")
      let directory = Self.corpus.appending(path: name)
      for file in try FileManager.default.contentsOfDirectory(atPath: directory.path) {
        let input = try Array(Data(contentsOf: directory.appending(path: file)))
        await #expect(throws: Never.self, "\(name)/\(file)") { try await target(input) }
      }
    }
  }
}
