import EventLog
import Foundation
import Raft
import TestSupport
import Testing

/// Tools read a log in their own process while the agent writes it.
@Suite struct ReaderTests {
  @Test(
    "A reader sees one unchanging chain, while the file grows and when the writer is killed")
  func besideWriter() throws {
    let directory = try ScratchDirectory.withLog()
    var random = SplitMix64(seed: 7)
    /// The hash at each commit index that was read.
    var known: [UInt64: ChainHash] = [:]
    var read: UInt64 = 0
    func look(_ log: EventLog) throws {
      let committed = log.tip.hardState.commit
      #expect(committed >= known.keys.max() ?? 0)
      var next = read + 1
      try log.forEach(from: next, through: committed) { entry in
        #expect(entry.index == next)
        next += 1
        return true
      }
      #expect(next == max(committed, read) + 1, "all that is committed can be read")
      read = max(committed, read)
      known[committed] = try log.chainHash(at: committed)
      for (index, hash) in known { #expect(try log.chainHash(at: index) == hash, "index \(index)") }
    }
    for _ in 0..<3 {
      let size = try EventLog.dataSize(of: directory.log)
      let load = try LoadProcess(directory, seed: random.next())
      defer { load.kill(after: 0, andMicroseconds: 0) }
      // This reader stays open while the writer works and is killed.
      let staying = try EventLog.open(directory: directory.log, mode: .readOnly)
      var looks = 0
      while try looks < 20 || EventLog.dataSize(of: directory.log) <= size {
        try #require(load.process.isRunning)
        try look(staying)
        looks += 1
      }
      load.kill(after: 0, andMicroseconds: .random(in: 0...3000, using: &random))
      try look(staying)
      staying.close()
      let later = try EventLog.open(directory: directory.log, mode: .readOnly)
      defer { later.close() }
      try look(later)
      #expect(try later.verify().damage == nil)
    }
    #expect(read > 0)
  }
}
