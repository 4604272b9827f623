// The directory that holds all files of a node. `ChangePlan.swift` says in which order they change,
// and what a crash leaves.

import Glibc
package import Platform

/// The paths below `--data-dir`, and operations that survive crashes.
package struct DataDirectory: Sendable {
  package let path: String

  package init(_ path: String) { self.path = path.hasSuffix("/") ? String(path.dropLast()) : path }

  /// The default data directory.
  package static let defaultPath = "/var/lib/muster"

  /// The option that selects this node, preceded by a space; empty for the default directory.
  package var option: String { path == Self.defaultPath ? "" : " --data-dir \(shellQuoted(path))" }
  /// The command that starts this node's agent for the first time.
  package var startCommand: String {
    option.isEmpty ? "systemctl enable --now muster" : "muster agent\(option)"
  }

  package var log: String { path + "/log" }
  /// The datastore's files. They lie beside the log, so that both are archived together.
  package var datastore: String { log + "/datastore" }
  /// Exists once this node may have promised something in the datastore's group.
  package var datastoreMark: String { identity + "/datastore" }
  /// Exists while this node may have forgotten what it promised in the datastore's group.
  package var datastoreDoubt: String { identity + "/datastore-abstains" }
  package var datastoreSocket: String { path + "/datastore.sock" }
  /// A complete log that is not in its final place yet.
  package var newLog: String { path + "/log.new" }
  /// The damaged log, while a repair replaces it.
  package var logInRepair: String { path + "/log.repair" }
  package var identity: String { path + "/identity" }
  package var newIdentity: String { path + "/identity.new" }
  package var nodeFile: String { identity + "/node.json" }
  package var kubernetes: String { path + "/kubernetes" }
  /// The files that settings name, on a control-plane node. The keys for Secrets are among them.
  package var settingFiles: String { kubernetes + "/files" }
  /// What muster makes for the Kubernetes components that it runs.
  package var components: String { path + "/components" }
  package var socket: String { path + "/agent.sock" }
  package var lock: String { path + "/agent.lock" }
  /// Has the logs and datastores that this node has given up.
  package var retiredData: String { path + "/archive" }
  /// Has the archive of Kubernetes's objects, in a directory that is named after the cluster.
  package var objectHistory: String { path + "/history" }
  package var auditLog: String { components + "/audit/audit.log" }
  package var kubeconfig: String { path + "/kubeconfig" }
  package var provider: String { path + "/args/traefik/provider.yaml" }
  package var proxyArguments: String { path + "/args/apiserver-proxy" }
  package var joinIntent: String { path + "/join.json" }
  package var leaveIntent: String { path + "/leave.json" }
  package var introductions: String { identity + "/introductions.json" }
  package var workerState: String { path + "/worker.json" }
  /// A backup of `workerState`.
  package var workerStateCopy: String { identity + "/worker.json" }
  package var configFile: String { path + "/agent.yaml" }
  /// The secret that clients of `--metrics` send.
  package var metricsToken: String { path + "/metrics-token" }
  /// The key or passphrase with which backups are encrypted.
  package var backupKey: String { path + "/backup.key" }
  package var backupLedger: String { path + "/backups.json" }
  /// Exists while a control-plane node has no leader, or is stopped.
  package var leaderContact: String { identity + "/contact.json" }
  package var hooks: String { path + "/hooks.d" }
  package var hookLedger: String { path + "/hooks.json" }
  /// The files for joining nodes, by role.
  package var bundle: String { path + "/bundle" }
  /// The files that this node received when it joined.
  package var received: String { path + "/received" }

  /// Creates the directory with mode 0700, or checks that only this user can access it.
  package func prepare() throws(Failure) {
    guard let info = FileStatus(path) else {
      guard errno == ENOENT else { throw .system("open data dir", path) }
      try makeDirectory(path)
      return
    }
    guard info.kind == .directory else {
      throw Failure(
        "cannot use data dir \(path): it is not a directory (symbolic links are not followed); "
          + "name a directory with --data-dir")
    }
    guard info.owner == geteuid() else {
      throw Failure(
        "cannot use data dir \(path): it belongs to uid \(info.owner), this process runs as uid "
          + "\(geteuid()); run as its owner or: chown -R \(geteuid()) \(path)")
    }
    guard info.mode & 0o077 == 0 else {
      throw Failure(
        "cannot use data dir \(path): others may enter it (mode "
          + "\(String(info.mode & 0o777, radix: 8))), and it holds keys; run: chmod 700 \(path)")
    }
    guard socket.utf8.count < 108 else {
      throw Failure(
        "cannot use data dir \(path): the path of its socket would have \(socket.utf8.count) "
          + "bytes, at most 107 are possible; use a shorter --data-dir")
    }
  }

  /// Creates a directory and its parents with mode 0700, and syncs their parents.
  package func makeDirectory(_ directory: String) throws(Failure) {
    if exists(directory) { return }
    let parent = FileSystem.parent(of: directory)
    if parent != directory, !exists(parent) { try makeDirectory(parent) }
    guard mkdir(directory, 0o700) == 0 || errno == EEXIST else {
      throw .system("make directory", directory)
    }
    try syncDirectory(parent)
  }

  /// Checks that this user may read the directory, if it exists.
  /// - Throws: `Failure` if permission is denied.
  package func requireReadable() throws(Failure) {
    guard access(path, R_OK) != 0, errno == EACCES || errno == EPERM else { return }
    throw Failure("no right to read \(path): run as root (sudo muster ...)")
  }

  package func exists(_ file: String) -> Bool {
    FileStatus(file) != nil
  }

  /// Returns the bytes of a file of at most 16 MiB; nil if it does not exist. Does not follow
  /// symbolic links.
  package func read(_ file: String) throws(Failure) -> [UInt8]? {
    let descriptor = open(file, O_RDONLY | O_NOFOLLOW | O_CLOEXEC)
    guard descriptor >= 0 else {
      if errno == ENOENT { return nil }
      throw .system("read", file)
    }
    defer { close(descriptor) }
    guard let bytes = FileSystem.read(descriptor, limit: 16 << 20) else {
      throw .system("read", file)
    }
    guard bytes.count <= 16 << 20 else {
      throw Failure("cannot read \(file): it is larger than 16 MiB")
    }
    return bytes
  }

  /// Replaces a file atomically: writes and syncs a temporary file, renames it and syncs the
  /// directory. A file that already has these bytes is not written, so this succeeds on a full
  /// disk.
  package func write(_ bytes: [UInt8], to file: String, mode: UInt32 = 0o600) throws(Failure) {
    let directory = FileSystem.parent(of: file)
    // A file that cannot be read is written again.
    if let now = FileStatus(file), now.kind == .file, now.mode == mode, now.size == bytes.count,
      (try? read(file)) == bytes
    {
      // An earlier writer may have crashed before this sync.
      return try syncDirectory(directory)
    }
    try makeDirectory(directory)
    let temporary = "\(file).\(getpid()).tmp"
    unlink(temporary)
    let descriptor = open(temporary, O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, mode)
    guard descriptor >= 0 else { throw .system("write", file) }
    do throws(Failure) {
      defer { close(descriptor) }
      guard FileSystem.write(bytes, to: descriptor) else { throw .system("write", file) }
      guard fsync(descriptor) == 0 else { throw .system("sync", file) }
      guard Glibc.rename(temporary, file) == 0 else { throw .system("rename to", file) }
    } catch {
      unlink(temporary)
      throw error
    }
    try syncDirectory(directory)
  }

  /// Moves a file or directory and syncs both parents. A log or a datastore may change its disk.
  package func move(_ from: String, to: String) throws(Failure) {
    try makeDirectory(FileSystem.parent(of: to))
    if needsCopy(from: from, to: to) { return try moveByCopying(from, to: to) }
    guard Glibc.rename(from, to) == 0 else {
      guard errno == EXDEV else { throw .system("move \(from) to", to) }
      return try moveByCopying(from, to: to)
    }
    try syncDirectory(FileSystem.parent(of: to))
    try syncDirectory(FileSystem.parent(of: from))
  }

  /// Removes a file if it exists.
  package func remove(_ file: String) throws(Failure) {
    guard unlink(file) == 0 || errno == ENOENT else { throw .system("remove", file) }
    // Sync even if the file is gone: whoever removed it may have crashed before this sync.
    if exists(FileSystem.parent(of: file)) { try syncDirectory(FileSystem.parent(of: file)) }
  }

  /// Moves a directory into `archive/`, under an unused name that begins with `name`.
  /// - Returns: the new path; nil if the directory has no content.
  @discardableResult
  package func retire(_ directory: String, as name: String) throws(Failure) -> String? {
    try finishMove()
    guard hasContent(directory) else { return nil }
    let target = unusedPath("\(retiredData)/\(name)")
    try move(directory, to: target)
    return target
  }

  /// Appends a dot and `word` to a directory's name and returns the new path.
  package func setAside(_ directory: String, as word: String) throws(Failure) -> String {
    let target = unusedPath("\(directory).\(word)")
    try move(directory, to: target)
    return target
  }

  /// Returns `path`, with a number appended if it exists.
  package func unusedPath(_ path: String) -> String {
    var target = path
    var copy = 1
    while exists(target) {
      copy += 1
      target = "\(path)-\(copy)"
    }
    return target
  }

  /// Removes an empty directory.
  package func removeEmptyDirectory(_ directory: String) throws(Failure) {
    guard rmdir(directory) == 0 || errno == ENOENT else { throw .system("remove", directory) }
    try syncDirectory(FileSystem.parent(of: directory))
  }

  func syncDirectory(_ directory: String) throws(Failure) {
    if let step = FileSystem.syncDirectory(directory) {
      throw .system("\(step) directory", directory)
    }
  }
}

/// The exclusive lock on a data directory, held until the process ends.
package final class AgentLock: Sendable {
  private let descriptor: Int32

  /// Acquires the lock.
  /// - Parameters:
  ///   - purpose: the rest of the message "cannot ... PATH".
  ///   - advice: the end of that message.
  /// - Throws: `Failure` with the process id of the agent that holds the lock.
  package init(
    _ directory: DataDirectory, to purpose: String = "start on",
    orElse advice: String = "stop it first, or use another --data-dir"
  ) throws(Failure) {
    descriptor = open(directory.lock, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0o600)
    guard descriptor >= 0 else { throw .system("lock", directory.lock) }
    guard flock(descriptor, LOCK_EX | LOCK_NB) == 0 else {
      let holder = try directory.read(directory.lock).map { String(decoding: $0, as: UTF8.self) }
      close(descriptor)
      throw Failure(
        "cannot \(purpose) \(directory.path): another agent runs there"
          + (holder.flatMap { Int($0) }.map { " (pid \($0))" } ?? "")
          + "; \(advice)")
    }
    let pid = Array("\(getpid())".utf8)
    // Write before truncating: the file keeps its block, so this works on a full disk.
    _ = pid.withUnsafeBytes { pwrite(descriptor, $0.baseAddress, $0.count, 0) }
    ftruncate(descriptor, off_t(pid.count))
  }

  /// Releases the lock for another process.
  package func release() { _ = flock(descriptor, LOCK_UN) }

  deinit { close(descriptor) }
}
