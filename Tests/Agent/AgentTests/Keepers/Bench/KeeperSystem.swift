import Fakes
import Foundation
import Platform

/// The programs and the disk of the machine on which keepers work.
final class KeeperSystem: FakeSystem {
  /// Whether the disk has enough room only with at most one volume in its trash.
  let isCrowded = Shared(false)
  /// The free bytes of a crowded disk, whatever its trash has.
  let freeBytes = Shared<Int?>(nil)
  /// Of a million.
  let freeInodes = Shared(900_000)

  /// As in the agent, a pipe without a reader fails the write.
  init() { signal(SIGPIPE, SIG_IGN) }

  func run(_ words: [String], _ options: ProgramOptions, on machine: FakeMachine) async
    -> ProgramOutput
  {
    await FakePrograms(machine: machine, words: words, options: options).run()
  }

  func onlyReads(_ words: [String], _ options: ProgramOptions, on machine: FakeMachine) -> Bool {
    FakePrograms(machine: machine, words: words, options: options).onlyReads
  }

  /// Here, a namespace counts as mounted if its file is there.
  func abort(_ words: [String], on machine: FakeMachine) {
    if words[0] == "unshare" { unlink(machine.path(String(words[1].drop { $0 != "/" }))) }
  }

  func isInstalled(_ program: String, on machine: FakeMachine) -> Bool {
    program != "firewall-cmd" || machine.facts.value["firewalld"] != nil
  }

  /// Only the pipe to tar blocks, and tar needs a thread of the tasks to start.
  func blocks(at path: String) -> Bool { ["/work/", "/transfers/"].contains(where: path.contains) }

  func space(at path: String, on machine: FakeMachine) throws -> DiskSpace {
    var disk = try SystemAccess().space(at: machine.base)
    let trashed = try PathReader.names(in: machine.base + "/data-volumes/trash").count
    disk.size = isCrowded.value ? 100 << 20 : 100 << 30
    disk.free = isCrowded.value ? freeBytes.value ?? (11 - 3 * trashed) << 20 : 90 << 30
    disk.inodes = 1_000_000
    disk.freeInodes = freeInodes.value
    return disk
  }
}

extension FakeMachine {
  /// The facts, and each file with its text, unless that depends on the time.
  var state: [String: String] {
    var state = facts.value
    var open = [""]
    while let name = open.popLast() {
      guard FileStatus(base + name)?.kind != .directory else {
        do { open += try PathReader.names(in: base + name).map { "\(name)/\($0)" } } catch {
          state[name] = "\(error)"
        }
        continue
      }
      let hasTimes = ["/history/", "/imported/", "trash-ages", "backups.json", ".log"].contains(
        where: name.contains)
      state[name] = hasTimes ? "" : text(of: name).replacingOccurrences(of: base, with: "")
    }
    return state
  }
}
