// What happens to the files of a simulated datastore: a full disk, an old copy, wrong objects.

import Datastore
import Raft
import Replication
import Synchronization

extension DatastoreWorld {
  /// A node's files at one moment.
  struct FileCopy {
    var log: SimulatedLog.State
    var records: SimulatedRecords.State
    var isDoubtful: Bool
    var hasLostFiles: Bool
    var lastIndex: Index { log.lastIndex }
  }

  /// The key that no client writes again.
  static let fixedKey = Array("fixed".utf8)

  func copyFiles(_ place: Int) -> FileCopy {
    FileCopy(
      log: nodes[place].log.state.withLock { $0 }, records: nodes[place].records.state,
      isDoubtful: nodes[place].isDoubtful, hasLostFiles: nodes[place].hasLostFiles)
  }

  /// Puts an old copy in place of the files of a node that is down.
  func restoreFiles(_ place: Int, to copy: FileCopy) {
    count("restored files")
    nodes[place].log = SimulatedLog()
    nodes[place].log.state.withLock { $0 = copy.log }
    nodes[place].records = SimulatedRecords(copy.records)
    nodes[place].isDoubtful = copy.isDoubtful
    nodes[place].hasLostFiles = copy.hasLostFiles
  }

  /// Removes the entries that the records lack from the log of a node that is down.
  func cutLogShort(_ place: Int) {
    guard let index = try? DatastorePosition(decoding: nodes[place].records.state.position).index
    else { return }
    count("short logs")
    nodes[place].hasShortLog = true
    nodes[place].log.state.withLock { log in
      guard index >= log.base.index else { return }
      log.entries = Array(log.entries.prefix(Int(index - log.base.index)))
      log.hardState.commit = min(log.hardState.commit, log.lastIndex)
    }
  }

  /// Removes the files of a node that is down.
  func removeFiles(_ place: Int) {
    nodes[place].log = SimulatedLog()
    nodes[place].records = SimulatedRecords(founders: roles[0])
    nodes[place].isOdd = false
    nodes[place].oldCopy = nil
    nodes[place].isDoubtful = false
    nodes[place].hasLostFiles = false
  }

  /// Removes the files of a node that is down, and its knowledge of the founders.
  func eraseDisk(_ place: Int) {
    removeFiles(place)
    nodes[place].hasFiles = false
  }

  /// Changes the value of `fixedKey` on a node that is down, as a wrong program would.
  func alterObject(_ place: Int) {
    var state = nodes[place].records.state
    guard let id = state.newest[Self.fixedKey]?.id,
      let found = state.records.firstIndex(where: { $0.id == id })
    else { return }
    count("altered objects")
    state.records[found].value = [0]
    state.summary.digest = nil
    nodes[place].records = SimulatedRecords(state)
    nodes[place].isOdd = true
  }

  /// Starts again without the objects, which differ from those of a majority.
  func setAside(_ place: Int) {
    guard nodes[place].isOdd else { return fail("\(place + 1) is outvoted with the right objects") }
    count("outvoted")
    crash(place)
    removeFiles(place)
    nodes[place].isDoubtful = true
    nodes[place].hasLostFiles = true
    start(place)
  }

  /// Returns whether a write finds no space, and tells the replica if that is news.
  func findsDiskFull(_ place: Int) -> Bool {
    let isFull = faultsGoOn && now < nodes[place].fullUntil || nodes[place].staysFull
    guard isFull != nodes[place].isBlocked else { return isFull }
    nodes[place].isBlocked = isFull
    if isFull { count("full disks") }
    after(dice.below(second), on: place) { [unowned self] in
      if bug == .endsOnFullDisk {
        report(.ended, of: place)
        return crash(place)
      }
      if bug != .hidesFullDisk { input(.disk(full: nodes[place].isBlocked), to: place) }
    }
    return isFull
  }
}
