import Foundation
import Raft
import TestSupport
import Testing

/// Kills a process that writes the datastore's files, or cuts its power.
@Suite struct DatastoreCrashTests {
  /// The state after a start of `datastore-load`, and what it then made durable.
  private struct Report {
    var values: [UInt64: UInt64] = [:]
    var index: UInt64 = 0
    var revision: UInt64 = 0
    var acknowledged: UInt64 = 0

    init(_ text: String) {
      for line in text.split(separator: "\n", omittingEmptySubsequences: false).dropLast() {
        let words = line.split(separator: " ")
        let numbers = words.map { UInt64($0) ?? 0 }
        switch (words.first, words.count) {
        case ("v", 3): values[numbers[1]] = numbers[2]
        case ("o", 3):
          index = numbers[1]
          revision = numbers[2]
        case ("a", 2): acknowledged = numbers[1]
        default: Issue.record("datastore-load printed: \(line)")
        }
      }
    }
  }

  private let directory: ScratchDirectory

  init() throws {
    directory = try ScratchDirectory()
    try FileManager.default.createDirectory(
      atPath: directory.log, withIntermediateDirectories: false)
  }

  private func load(
    entries: Int, fileSize: Int, disk: [String: String] = [:]
  ) throws -> LoadProcess {
    try LoadProcess(
      directory, program: "datastore-load", arguments: ["\(fileSize)", "\(entries)"], disk: disk)
  }

  /// Opens the files again, and checks that they have everything that was acknowledged, and nothing
  /// but the effects of the log's entries.
  private func check(_ acknowledged: UInt64, fileSize: Int, _ what: String) throws {
    let process = try load(entries: 0, fileSize: fileSize)
    process.process.waitUntilExit()
    try #require(process.process.terminationStatus == 0, "\(what): \(process.output)")
    let found = Report(process.output)
    #expect(found.index >= acknowledged, "\(what)")
    var values: [UInt64: UInt64] = [:]
    var revision: UInt64 = 1
    for index in 0..<found.index where (index + 1) % 64 != 0 {
      let number = index + 1
      let old = values.updateValue(number, forKey: number % 50)
      if number % 7 == 0 { values[number % 50] = nil }
      if number % 7 != 0 || old != nil { revision += 1 }
    }
    #expect(found.values == values, "\(what)")
    #expect(found.revision == revision, "\(what)")
  }

  @Test("After kill -9 the datastore has every acknowledged change", arguments: [1, 2] as [UInt64])
  func killed(seed: UInt64) throws {
    var random = SplitMix64(seed: seed)
    // Small files, so that the log often begins a new one.
    let fileSize = 256 << 10
    for round in 0..<10 {
      let process = try load(entries: .max >> 1, fileSize: fileSize)
      process.kill(
        after: .random(in: 0...1500, using: &random),
        andMicroseconds: .random(in: 0...5000, using: &random))
      #expect(process.wasKilled, "it ended by itself: \(process.output)")
      try check(
        Report(process.output).acknowledged, fileSize: fileSize, "seed \(seed), kill \(round)")
    }
  }

  @Test("A reader that was killed does not make the file grow")
  func killedReader() throws {
    let writer = try load(entries: .max >> 1, fileSize: 256 << 10)
    while writer.process.isRunning, Report(writer.output).acknowledged < 100 { usleep(1000) }
    let reader = Process()
    reader.executableURL = writer.process.executableURL
    reader.arguments = [directory.log]
    try reader.run()
    reader.waitUntilExit()
    #expect(reader.terminationStatus == SIGKILL)
    let file = URL(filePath: directory.log + "/data.mdb")
    let before = try Data(contentsOf: file).count
    // Some 60 flushes, each of which replaces several pages.
    writer.kill(after: writer.output.utf8.count + 3500, andMicroseconds: 0)
    #expect(try Data(contentsOf: file).count < before + 500_000)
  }

  @Test(
    "After a power failure the datastore has every acknowledged change",
    .enabled(if: DiskShim.library != nil, "no C compiler (cc) here"), arguments: [1, 2] as [UInt64])
  func powerLoss(seed: UInt64) throws {
    var random = SplitMix64(seed: seed)
    // The log must stay in its first file, the only one that the trace has.
    let fileSize = 16 << 20
    let trace = directory.path + "/trace"
    try load(entries: 1, fileSize: fileSize).process.waitUntilExit()
    for round in 0..<10 {
      var image = try DurableImage(of: directory.log, names: DurableImage.datastore)
      let process = try load(
        entries: .random(in: 1...150, using: &random), fileSize: fileSize,
        disk: try DiskShim.environment(directory, trace: trace))
      process.process.waitUntilExit()
      #expect(process.process.terminationStatus == 0)
      let requests = try DiskRequest.read(trace)
      let end = Int.random(in: 0...requests.count, using: &random)
      var output = Data()
      for request in requests[..<end] {
        image.take(request)
        if request.kind == .output { output += request.bytes }
      }
      image.losePower(&random)
      try image.write(to: directory.log)
      try check(
        Report(String(decoding: output, as: UTF8.self)).acknowledged, fileSize: fileSize,
        "seed \(seed), power failure \(round) at request \(end) of \(requests.count)")
    }
  }
}
