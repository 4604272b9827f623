// Gets programs from outside the cluster, with curl and tar.

import Glibc
package import Membership
import NodeFiles
import Platform

/// The projects' own servers, a mirror of them, or a folder.
package struct ProgramSource: Sendable {
  /// As `ProgramSet.source` has it.
  let text: String
  let store: ProgramStore
  /// The versions that the operator has named.
  package var choices: [CompanionChoice] = []
  /// Gets what the operator should know.
  package var warn: @Sendable (String) -> Void = { _ in }

  var staging: String { store.directory.programs + "/incoming" }
  private var isFolder: Bool { text.hasPrefix("/") }
  /// Whether it is a folder with the programs themselves.
  var isUnpacked: Bool { isFolder && Self.isFile(text + "/kubelet") }

  /// - Parameter given: a mirror or a folder; empty for the projects' servers.
  package init(_ given: String, into store: ProgramStore) throws {
    self.store = store
    let isMirror = given.hasPrefix("http://") || given.hasPrefix("https://")
    text = given.isEmpty ? "" : DataDirectory(isMirror ? given : DataDirectory.absolute(given)).path
    guard isPrintable(text), text.utf8.count <= 1000 else {
      throw Failure("--from takes printable text of at most 1000 bytes", .usage)
    }
    guard !isMirror || text.split(separator: "/").dropFirst().first?.contains("@") == false else {
      throw Failure("--from needs a host, and no password; put that into ~/.netrc", .usage)
    }
    guard given.isEmpty || isMirror || FileStatus(text, followingLinks: true)?.kind == .folder
    else {
      throw Failure("\(given) is neither a folder nor an address with http:// or https://", .usage)
    }
  }

  /// Gets a set.
  /// - Parameters:
  ///   - version: like `1.35` or `1.35.2`; nil for the default, or for what the folder has.
  ///   - model: the set that it follows. It gets the same companions, so that no upgrade gives
  ///     pods another runtime, and no older ones.
  ///   - isCopy: whether to look for the model's own programs, in place of current ones.
  package func fetch(
    _ version: String?, after model: ProgramSet?, isCopy: Bool = false,
    progress: FetchProgress.Handler
  ) async throws -> ProgramSet {
    guard choices.isEmpty || !isUnpacked else {
      throw Failure("--with is for downloads; put those programs into \(text) instead", .usage)
    }
    let lock = try store.lock()
    defer { close(lock) }
    try store.directory.makeFolder(staging)
    let release = try await release(version)
    let wanted = model.map { Set($0.digests.keys) } ?? Set(ProgramSet.names)
    let files = isUnpacked ? [] : try await downloads(of: release, wanted, after: model, isCopy)
    let request = files.map { $0[0].address + "\n" }.joined()
    let known = store.all.first { set in
      let isSame = isCopy ? set.digests == model?.digests : store.request(of: set) == request
      return isSame && set.release == release && set.source == text
    }
    if let known, !isUnpacked { return known }
    let ready = staging + "/programs"
    try store.directory.removeTree(ready)
    try store.directory.makeFolder(ready)
    if isUnpacked {
      try await copy(wanted, after: model, to: ready, progress)
    } else {
      let original = isCopy && model?.architecture == ProgramStore.architecture ? model : nil
      for (place, candidates) in files.enumerated() {
        try await get(oneOf: candidates, like: original, to: ready) { file, bytes in
          progress(FetchProgress(name: file.name, done: place, total: files.count, bytes: bytes))
        }
      }
    }
    let found = try await Self.release(in: ready)
    guard found == release else { throw Failure("that kubelet is \(found), not \(release)") }
    let set = try keep(release, in: ready)
    if !isUnpacked { try store.note(request: request, of: set) }
    return set
  }

  /// Returns for each file the downloads that may stand for it, the best first.
  private func downloads(
    of release: KubernetesRelease, _ wanted: Set<String>, after model: ProgramSet?, _ isCopy: Bool
  ) async throws -> [[Download]] {
    let architecture = ProgramStore.architecture
    var files = Download.kubernetes(release, for: architecture).map { [$0] }
    for companion in Companion.allCases {
      var running: ProgramVersion?
      if let model, !isCopy { running = try await companion.version(in: store.folder(of: model)) }
      let chosen = choices.last { $0.companion == companion }.map { [$0.version] }
      let versions =
        chosen ?? companion.candidates(after: running)
      files.append(versions.map { Download.of(companion, $0, for: architecture) })
    }
    return files.filter { wanted.contains($0[0].programs[0]) }
  }

  /// Gets the first download that the source has, and that has the programs of `original`.
  private func get(
    oneOf candidates: [Download], like original: ProgramSet?, to ready: String,
    progress: (Download, Int64) -> Void
  ) async throws {
    for file in candidates {
      let isLast = file == candidates.last
      if !isLast, try await lacks(file.checksum) { continue }
      for name in file.programs { try store.directory.remove("\(ready)/\(name)") }
      try await unpack(file, at: try await verified(file) { progress(file, $0) }, to: ready)
      guard let original else {
        if file != candidates[0] {
          warn("the source lacks \(candidates[0].address), so an older version is taken")
        }
        return
      }
      let name = file.programs[0]
      if try ChunkedFile.digest(of: "\(ready)/\(name)") == original.digests[name] { return }
    }
  }

  private func keep(_ release: KubernetesRelease, in ready: String) throws -> ProgramSet {
    var digests: [String: Digest] = [:]
    for name in FileSystem.names(in: ready) {
      digests[name] = try ChunkedFile.digest(of: "\(ready)/\(name)")
    }
    let set = ProgramSet(release, for: ProgramStore.architecture, from: text, digests: digests)
    let folder = store.folder(of: set)
    try store.directory.write(Array(set.description.utf8), to: folder + "/list")
    for name in digests.keys where !store.directory.exists("\(folder)/\(name)") {
      try store.install("\(ready)/\(name)", as: "\(folder)/\(name)")
    }
    try store.directory.removeTree(staging)
    return set
  }

  // MARK: The release

  private func release(_ version: String?) async throws -> KubernetesRelease {
    var typed = version ?? Download.defaultRelease
    if version == nil, !isUnpacked, try await lacks(Self.newestPatch(of: typed)) {
      warn(
        "the source lacks \(Self.newestPatch(of: typed)), so \(Download.earlierDefault) is taken")
      typed = Download.earlierDefault
    }
    let asked = TypedValue.release(typed) ?? typed
    guard let lowest = KubernetesRelease(asked) ?? KubernetesRelease(asked + ".0"),
      ["1.\(lowest.minor)", "\(lowest)"].contains(asked)
    else { throw Failure("\(quoted(asked)) is no release like 1.34 or 1.34.3", .usage) }
    var release = lowest
    if isUnpacked {
      release = try await Self.release(in: text)
      guard version == nil || ["1.\(release.minor)", "\(release)"].contains(asked) else {
        throw Failure("\(text) has Kubernetes \(release), not \(asked)", .usage)
      }
    } else if asked != "\(lowest)", lowest.minor >= KubernetesRelease.oldestMinor {
      let answer = try await content(of: Self.newestPatch(of: asked))
      guard let newest = KubernetesRelease(answer.trimmingPrefix("v")), newest.minor == lowest.minor
      else { throw Failure("the source names no release of \(asked); give one like \(lowest)") }
      release = newest
    }
    guard release.minor >= KubernetesRelease.oldestMinor else {
      throw Failure("muster runs Kubernetes 1.\(KubernetesRelease.oldestMinor) and later", .usage)
    }
    return release
  }

  /// Returns the address of the file that names it.
  private static func newestPatch(of minor: String) -> String {
    "dl.k8s.io/release/stable-\(minor).txt"
  }

  private static func release(in folder: String) async throws -> KubernetesRelease {
    let words = try await ChildProcess.tool([folder + "/kubelet", "--version"], .patient)
    guard let release = KubernetesRelease(words.trimmingPrefix("Kubernetes v")) else {
      throw Failure("that kubelet names no release of Kubernetes; take the official one")
    }
    return release
  }

  // MARK: A folder of programs

  static func isFile(_ path: String) -> Bool {
    FileStatus(path, followingLinks: true)?.kind == .file
  }

  private func copy(
    _ wanted: Set<String>, after model: ProgramSet?, to ready: String,
    _ progress: FetchProgress.Handler
  ) async throws {
    let required = Component.all(for: .controlPlane).map(\.rawValue).filter { $0 != "kube-proxy" }
    var paths: [String: String] = [:]
    for name in wanted {
      let earlier = required.contains(name) ? nil : model.map { "\(store.folder(of: $0))/\(name)" }
      paths[name] = ["\(text)/\(name)", earlier].compactMap(\.self).first(where: Self.isFile)
    }
    let needed =
      required + (paths["containerd"] == nil ? [] : ProgramSet.runtimeTools)
      + (paths["ptp"] == nil ? [] : ProgramSet.networkPlugins)
    if case let missing = needed.filter({ paths[$0] == nil }), !missing.isEmpty {
      throw Failure("\(text) lacks \(joinedList(missing, "and")); put all programs there", .usage)
    }
    for (place, (name, path)) in paths.sorted(by: { $0.key < $1.key }).enumerated() {
      progress(FetchProgress(name: name, done: place, total: paths.count, bytes: 0))
      try store.requireRoom()
      try await ChildProcess.tool(["install", "--", path, ready], .init(limit: .seconds(3600)))
    }
  }

  // MARK: Published files

  private func url(_ address: String) -> String {
    let folder = text.split(separator: "/").map { "/" + percentEncoded(String($0)) }.joined()
    return (isFolder ? "file://\(folder)/" : text.isEmpty ? "https://" : text + "/") + address
  }

  /// Runs curl, and again after each of the `pauses` while the server is busy.
  private func curl(_ address: String, _ words: [String]) async throws -> Transfer {
    for pause in Transfer.pauses {
      let transfer = try await curlOnce(address, words)
      guard transfer.metBusyServer else { return transfer }
      try await Task.sleep(for: pause)
    }
    return try await curlOnce(address, words)
  }

  private func curlOnce(_ address: String, _ words: [String]) async throws -> Transfer {
    guard let program = ChildProcess.find("curl") else {
      throw Failure("curl is not installed; run: apt-get install curl ca-certificates")
    }
    let (status, output) = try await ChildProcess.output(
      of: [
        program, "--silent", "--show-error", "--fail", "--globoff", "--netrc-optional",
        "--location", "--proto-redir", text.hasPrefix("http:") ? "=http,https" : "=https",
        "--connect-timeout", "15", "--speed-limit", "100", "--speed-time", "30",
      ] + words + ["--url", url(address)], .init(limit: .seconds(86_400), inheritsEnvironment: true)
    )
    return Transfer(code: ChildProcess.exitCode(of: status), output: output)
  }

  private static let smallFile = ["--max-filesize", "65536", "--max-time", "60"]

  func lacks(_ address: String) async throws -> Bool {
    try await curl(address, Self.smallFile).metNoFile
  }

  private func content(of address: String) async throws -> String {
    let transfer = try await curl(address, Self.smallFile)
    guard transfer.code == 0 else { throw transfer.failure(at: url(address)) }
    return transfer.output
  }

  /// Returns the path of a file that has its published digest.
  func verified(_ file: Download, progress: (Int64) -> Void) async throws -> String {
    progress(0)
    guard let digest = file.digest(in: try await content(of: file.checksum)) else {
      throw Failure("\(url(file.checksum)) has no SHA-256 of \(file.name)", .damaged)
    }
    let path = "\(staging)/\(digest)"
    var mayBeStale = store.directory.exists(path)
    if mayBeStale, try ChunkedFile.digest(of: path) == digest { return path }
    for attempt in 1... {
      try store.requireRoom()
      let before = FileStatus(path)?.size ?? 0
      let transfer = try await download(file.address, to: path, progress)
      let code = transfer.code
      if code == 0, try ChunkedFile.digest(of: path) == digest { break }
      // 33 and 36: the server cannot resume.
      if [0, 23, 33, 36].contains(code) { unlink(path) }
      if code == 0, !mayBeStale {
        throw Failure(
          "\(url(file.address)) does not have the SHA-256 that is published beside it, and was "
            + "deleted. Repeat the command; if that stays, mend the mirror", .damaged)
      }
      let goesOn = [0, 33, 36].contains(code) || FileStatus(path)?.size ?? 0 > before
      guard goesOn, attempt < 10 else { throw transfer.failure(at: url(file.address)) }
      mayBeStale = store.directory.exists(path)
    }
    return path
  }

  private func download(_ address: String, to path: String, _ progress: (Int64) -> Void)
    async throws -> Transfer
  {
    let words = ["--continue-at", "-", "--max-filesize", "\(ProgramStore.fileLimit)", "-o", path]
    return try await withThrowingTaskGroup(of: Transfer?.self) { tasks in
      defer { tasks.cancelAll() }
      tasks.addTask { try await curl(address, words) }
      while true {
        tasks.addTask {
          try await Task.sleep(for: .milliseconds(200))
          return nil
        }
        if let result = try await tasks.next() ?? nil { return result }
        if let size = FileStatus(path)?.size, size > 0 { progress(size) }
      }
    }
  }

  /// Takes only the expected names from an archive, and only as plain files.
  func unpack(_ file: Download, at path: String, to ready: String) async throws {
    guard !file.members.isEmpty else {
      guard chmod(path, 0o700) == 0, link(path, "\(ready)/\(file.programs[0])") == 0 else {
        throw Failure.system("store", file.name)
      }
      return
    }
    let folder = staging + "/unpacked"
    try store.directory.removeTree(folder)
    try store.directory.makeFolder(folder)
    let words = ["tar", "-xzf", path, "-C", folder, "--no-same-owner", "--no-recursion"]
    do {
      try await ChildProcess.tool(words + file.members, .init(limit: .seconds(3600)))
    } catch let failure as Failure {
      throw Failure("cannot unpack \(file.name): \(failure). Take the official archive", .damaged)
    }
    for (member, name) in zip(file.members, file.programs) {
      guard FileStatus("\(folder)/\(member)")?.kind == .file else {
        throw Failure("\(member) in \(file.name) is no file. Take the official archive", .damaged)
      }
      try store.directory.move("\(folder)/\(member)", to: "\(ready)/\(name)")
    }
  }
}
