// `log/` and `log/datastore/` on disks of their own, as mount points or symbolic links.
//
// Such a directory stays in place, and its content moves by copying. Meanwhile the file `discard`
// names the directory whose content does not count: first the target, then the source. So after a
// crash, `finishMove` leaves the state before or after the move, as a rename does.

import Basics
import EventLog
import FoundationEssentials
import Glibc
import Membership
package import Platform

extension DataDirectory {
  /// Names the directory that a move between disks has to empty.
  var discardMark: String { path + "/discard" }

  /// Returns whether there is a file, or a directory with files. A disk's directory exists without
  /// any.
  package func hasContent(_ directory: String) -> Bool {
    guard FileStatus(directory, followingLinks: true) != nil else { return false }
    // A plain file or an unreadable directory counts as content, so nothing overwrites it.
    guard let names = try? contents(of: directory) else { return true }
    return names.contains { "\(directory)/\($0)" != datastore || hasContent(datastore) }
  }

  /// Returns the bytes of all files in a directory.
  package func size(of directory: String) -> Int {
    guard let status = FileStatus(directory, followingLinks: true) else { return 0 }
    guard status.kind == .directory else { return Int(status.size) }
    // A directory that cannot be listed adds nothing, so the result is a lower bound.
    return ((try? contents(of: directory)) ?? []).reduce(0) { $0 + size(of: "\(directory)/\($1)") }
  }

  /// Checks that the log can be archived, before a change that cannot stop halfway.
  /// - Throws: `Failure` if a disk is missing, or if the copy needs more room than there is.
  package func requireRoomToArchive() throws(Failure) {
    try requireDisks()
    guard staysInPlace(log), let space = DiskSpace(at: exists(retiredData) ? retiredData : path)
    else {
      return
    }
    let needed = size(of: log)
    guard space.free < needed else { return }
    throw Failure(
      "the old log needs \(needed >> 20 + 1) MiB in \(retiredData), but only "
        + "\(space.free >> 20) MiB "
        + "are free, so nothing was changed. Make room, and repeat the command")
  }

  /// The data directory, and the directories in it that are on disks of their own.
  package var disks: [String] { [path] + [log, datastore].filter(Self.isLinkOrMount) }

  /// Returns a shell command that moves the data directory or the datastore's directory aside, and
  /// the place, which is new. Mount points and links stay, so that new files use the same disks.
  package func commandToMoveAside(_ directory: String) -> (command: String, target: String) {
    let target = unusedPath(directory == path ? path + ".old" : path + "/datastore.old")
    let all = Array([path, log, datastore].drop { $0 != directory })
    guard let last = all.lastIndex(where: Self.isLinkOrMount) else {
      return ("mv -T \(shellQuoted(directory)) \(shellQuoted(target))", shellQuoted(target))
    }
    let steps = all[...last].compactMap { level -> String? in
      // The command leaves out a directory that is missing or cannot be listed.
      guard let names = try? FileManager.default.contentsOfDirectory(atPath: level),
        let own = try? contents(of: level)
      else { return nil }
      let staying = names.sorted().filter {
        !own.contains($0) || all[...last].contains("\(level)/\($0)")
      }
      let place = shellQuoted(target + level.dropFirst(directory.count))
      return "mkdir -m 700 \(place) && find \(shellQuoted(level + "/")) -mindepth 1 -maxdepth 1"
        + staying.map { " ! -name \(shellQuoted($0))" }.joined() + " -exec mv -t \(place) {} +"
    }
    return (steps.joined(separator: " && "), shellQuoted(target))
  }

  /// Ends a move between disks that a crash or an error interrupted.
  package func finishMove() throws(Failure) {
    guard let bytes = try read(discardMark) else { return }
    let name = String(decoding: bytes, as: UTF8.self)
    guard Self.isMovable(name) else {
      throw Failure(
        "cannot finish a move of the log: \(discardMark) is damaged. Remove it, then see: "
          + "muster recover\(option)", .damaged)
    }
    try requireDisks()
    try empty("\(path)/\(name)")
    try remove(discardMark)
  }

  /// Returns whether a rename would replace or move a disk's directory.
  func needsCopy(from source: String, to target: String) -> Bool {
    staysInPlace(source) || [log, datastore].contains(target) && exists(target)
  }

  /// Moves a directory's content. Both directories are below the data directory.
  /// - Parameter afterStep: called whenever the files have changed.
  func moveByCopying(
    _ source: String, to target: String, afterStep: () -> Void = {}
  ) throws(Failure) {
    let names = [source, target].map { String($0.dropFirst(path.count + 1)) }
    try finishMove()
    try requireDisks()
    guard source.hasPrefix(path + "/"), names.allSatisfy(Self.isMovable) else {
      throw Failure("cannot move \(source) to \(target): they are on different disks")
    }
    guard !hasContent(target) else {
      throw Failure("cannot move \(source) to \(target): that directory is not empty")
    }
    try write(Array(names[1].utf8), to: discardMark)
    do throws(Failure) {
      try copy(source, to: target, afterStep: afterStep)
      try write(Array(names[0].utf8), to: discardMark)
    } catch {
      // The first error is the one to report. If the cleanup fails, its mark remains for a retry.
      try? finishMove()
      throw error
    }
    afterStep()
    try empty(source, afterStep: afterStep)
    try remove(discardMark)
  }

  /// Returns whether a relative path names a log, a datastore or the automatic backups. Nothing
  /// else is ever emptied.
  private static func isMovable(_ name: String) -> Bool {
    ["log", "archive/log-", "datastore.", "archive/datastore-", localBackupsName]
      .contains { name.hasPrefix($0) } && !name.contains("..")
  }

  private func requireDisks() throws(Failure) {
    for link in [log, datastore]
    where exists(link) && FileStatus(link, followingLinks: true) == nil {
      throw Failure(
        "\(link) is a link to a directory that is missing. Mount its disk, and try again")
    }
  }

  private func staysInPlace(_ directory: String) -> Bool {
    directory == log && Self.isLinkOrMount(log)
      || [log, datastore].contains(directory) && Self.isLinkOrMount(datastore)
  }

  private static func isLinkOrMount(_ directory: String) -> Bool {
    let parent = FileSystem.parent(of: directory)
    guard let status = FileStatus(directory) else { return false }
    if status.kind == .link || status.device != FileStatus(parent + "/.")?.device { return true }
    // A bind mount has its parent's device. Linux never renames ".", and compares the mounts first.
    return Glibc.rename(directory + "/.", parent + "/.") != 0 && errno == EXDEV
  }

  /// Returns the names of muster's files in a directory. A log's identity comes last: without it,
  /// no command takes a part of a log for a whole one.
  private func contents(of directory: String) throws(Failure) -> [String] {
    guard var names = try? FileManager.default.contentsOfDirectory(atPath: directory) else {
      throw Failure("cannot read directory \(directory)")
    }
    if directory == log, Self.isLinkOrMount(log) {
      names.removeAll { !EventLog.fileNames.contains($0) && $0 != "datastore" }
    }
    names.removeAll { $0 == "lost+found" || $0.hasPrefix(".") }
    return names.filter { $0 != "identity" }.sorted() + names.filter { $0 == "identity" }
  }

  private func empty(_ directory: String, afterStep: () -> Void = {}) throws(Failure) {
    guard FileStatus(directory)?.kind == .directory || staysInPlace(directory)
    else { return try remove(directory) }
    for name in try contents(of: directory).reversed() {
      try empty("\(directory)/\(name)", afterStep: afterStep)
      afterStep()
    }
    if !staysInPlace(directory) { try removeTree(directory) }
  }

  private func copy(_ source: String, to target: String, afterStep: () -> Void) throws(Failure) {
    guard FileStatus(source, followingLinks: true)?.kind == .directory else {
      return try copyFile(source, to: target)
    }
    try makeDirectory(target)
    // A log creates its ballast again, if its disk has room for that.
    for name in try contents(of: source) where name != "ballast" {
      try copy("\(source)/\(name)", to: "\(target)/\(name)", afterStep: afterStep)
      afterStep()
    }
    try syncDirectory(target)
  }

  private func copyFile(_ source: String, to target: String) throws(Failure) {
    let descriptor = open(source, O_RDONLY | O_CLOEXEC | O_NONBLOCK)
    guard descriptor >= 0 else { throw .system("read", source) }
    defer { close(descriptor) }
    let file = try NewFile(target)
    var chunk = [UInt8](repeating: 0, count: 1 << 16)
    while true {
      let count = Glibc.read(descriptor, &chunk, chunk.count)
      if count < 0, errno == EINTR { continue }
      guard count >= 0 else { throw .system("read", source) }
      if count == 0 { return try file.finish() }
      try file.write(Array(chunk[..<count]))
    }
  }
}
