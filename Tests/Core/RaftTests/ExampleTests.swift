import Foundation
import Testing

@Suite struct ExampleTests {
  @Test("With the public API alone, three nodes agree although their leader fails")
  func threeNodes() throws {
    let example = Process()
    let pipe = Pipe()
    example.executableURL = Bundle.main.bundleURL.appending(path: "raft-example")
    example.standardOutput = pipe
    try example.run()
    let output = String(decoding: pipe.fileHandleForReading.readDataToEndOfFile(), as: UTF8.self)
    for id in 1...3 { #expect(output.contains("node \(id) has [\"hello\", \"world\"]\n")) }
  }
}
