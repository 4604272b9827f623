// Writes a log under load, and prints every write and its result. A test that kills this program
// knows from the output what the log must contain.
//
//     log-load DIRECTORY SEED WRITES
//
// If WRITES is 0, it runs until it is killed. It prints these lines, each in one write:
//
//     o BOOT FINDINGS                       the log is open, with so many `logBehind` findings
//     s N INDEX HASH TERM VOTE COMMIT       write N is submitted; the log then ends with these
//                                           values, and the durable commit index is at least COMMIT
//     a N                                   write N is acknowledged
//     f N KIND                              write N failed; after diskFull it is submitted again
//
// After a final error it exits with 74, as a service does.

import EventLog
import Foundation
import Raft
import Synchronization

func printLine(_ line: String) {
  let bytes = Array((line + "\n").utf8)
  guard write(STDOUT_FILENO, bytes, bytes.count) == bytes.count else { exit(1) }
}

let arguments = CommandLine.arguments
guard arguments.count == 4, let seed = UInt64(arguments[2]), let limit = Int(arguments[3]) else {
  print("usage: log-load DIRECTORY SEED WRITES")
  exit(2)
}

let log: EventLog
do throws(LogError) {
  log = try EventLog.open(directory: arguments[1], mode: .readWrite)
} catch {
  printLine("f 0 \(error.kind.rawValue)")
  exit(74)
}
printLine("o \(log.bootNumber) \(log.findings.count { $0.isLogBehind })")

/// The number of writes without a result yet, and the writes that failed on a full disk.
struct Outstanding {
  var count = 0
  var refused: [(Int, LogWrite)] = []
}
let outstanding = Mutex(Outstanding())
let inFlightLimit = DispatchSemaphore(value: 32)

func submit(_ number: Int, _ write: LogWrite) {
  inFlightLimit.wait()
  outstanding.withLock { $0.count += 1 }
  var write = write
  let asked = write
  write.completion = { result in
    switch result {
    case .success: printLine("a \(number)")
    case .failure(let fault):
      printLine("f \(number) \(fault.kind.rawValue)")
      guard fault.kind == .diskFull else { _exit(74) }
      outstanding.withLock { $0.refused.append((number, asked)) }
    }
    outstanding.withLock { $0.count -= 1 }
    inFlightLimit.signal()
  }
  log.submit(write)
}

/// Waits for all results, then submits the writes that failed on a full disk again, in order.
func resubmitRefused() {
  while true {
    let refused = outstanding.withLock { state -> [(Int, LogWrite)]? in
      guard state.count == 0 else { return nil }
      defer { state.refused = [] }
      return state.refused
    }
    guard let refused else {
      usleep(500)
      continue
    }
    if refused.isEmpty { return }
    log.resume()
    for (number, write) in refused { submit(number, write) }
  }
}

var load = WriteGenerator(seed: seed, tip: log.tip, hash: try log.chainHash(at: log.lastIndex)!)
var number = 0
while limit == 0 || number < limit {
  number += 1
  let (write, durableCommit) = load.next()
  let tip = load.tip
  printLine(
    "s \(number) \(tip.lastIndex) \(load.hash) \(tip.hardState.term) \(tip.hardState.vote) "
      + "\(durableCommit)")
  submit(number, write)
  if outstanding.withLock({ !$0.refused.isEmpty }) { resubmitRefused() }
}
resubmitRefused()
log.close()
