// Gets programs from outside the cluster, with curl and tar.

import Basics
import Glibc
package import Membership
import NodeKit
import Platform
import Projections

/// The projects' own servers, a mirror of them, or a directory.
package struct ProgramSource: Sendable {
  /// As `ProgramSet.source` has it.
  let text: String
  let store: ProgramStore
  /// The versions that the operator has named.
  package var choices: [CompanionChoice] = []
  /// Gets what the operator should know.
  package var warn: @Sendable (String) -> Void = { _ in }
  /// Is called as soon as a downloaded set has the programs with which Kubernetes begins. The
  /// others arrive meanwhile.
  package var begin: (@Sendable (ProgramSet) async throws -> Void)?

  /// What the release has tried. It holds for the projects' servers, and not for a named source.
  var pinned = (patch: Pin.kubernetesPatch, digests: Pin.digests)

  var staging: String { store.directory.programs + "/incoming" }
  /// Whether the operator has named it. Only then may an earlier version of a companion or a tool
  /// stand in for the pinned one, since a mirror may have been filled for an earlier muster.
  var isNamed: Bool { !text.isEmpty }
  var isDirectory: Bool { text.hasPrefix("/") }
  /// Whether it is a directory with the programs themselves.
  var isUnpacked: Bool { Self.isUnpacked(text) }

  static func isUnpacked(_ source: String) -> Bool {
    source.hasPrefix("/") && isFile(source + "/kubelet")
  }

  /// - Parameter given: a mirror or a directory; empty for the projects' servers.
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
    guard given.isEmpty || isMirror || FileStatus(text, followingLinks: true)?.kind == .directory
    else {
      throw Failure(
        "\(given) is neither a directory nor an address with http:// or https://", .usage)
    }
  }

  /// Gets a set.
  /// - Parameters:
  ///   - version: like `1.35` or `1.35.2`; nil for the default, or for what the directory has.
  ///   - model: the set that it follows. It gets the same companions, so that no upgrade gives
  ///     pods another runtime, and no older ones.
  ///   - isCopy: whether to look for the model's own programs, in place of current ones.
  package func fetch(
    _ version: String?, after model: ProgramSet?, isCopy: Bool = false,
    progress: @escaping FetchProgress.Handler
  ) async throws -> ProgramSet {
    guard choices.isEmpty || !isUnpacked else {
      throw Failure("--with is for downloads; put those binaries into \(text) instead", .usage)
    }
    // The agent and `muster init` may both be completing a set.
    let lock = isCopy ? try await store.lockInTurn() : try store.lock()
    defer { close(lock) }
    try store.directory.makeDirectory(staging)
    let release = try await release(version)
    let wanted = model.map { Set($0.digests.keys) } ?? Set(ProgramSet.names)
    let files = isUnpacked ? [] : try await downloads(of: release, wanted, after: model, isCopy)
    let request = files.map { $0[0].address + "\n" }.joined()
    let known = try store.all.first { set in
      let isSame = isCopy ? set.digests == model?.digests : try store.request(of: set) == request
      return isSame && set.release == release && set.source == text
    }
    if let known, !isUnpacked { return known }
    let ready = staging + "/programs"
    try store.directory.removeTree(ready)
    try store.directory.makeDirectory(ready)
    let late = begin == nil ? [] : files.map { $0[0] }.filter(\.isNeededLate)
    var digests: [String: Digest] = [:]
    if isUnpacked {
      try await copy(wanted, after: model, to: ready, progress)
      for name in try PathReader.names(in: ready) {
        digests[name] = try await ChunkedFile.digestAside(of: "\(ready)/\(name)")
      }
    } else {
      let original = isCopy && model?.architecture == ProgramStore.architecture ? model : nil
      if let original { digests = try take(whatIsHereOf: original, among: files, to: ready) }
      for file in late { digests[file.programs[0]] = try await expectedDigest(of: file) }
      let first = files.filter { digests[$0[0].programs[0]] == nil }
      let arrived = try await get(
        first, of: first.count + late.count, like: original, to: ready, progress)
      digests.merge(arrived) { $1 }
    }
    let found = try await Self.release(in: ready)
    guard found == release else { throw Failure("that kubelet is \(found), not \(release)") }
    let set = ProgramSet(release, for: ProgramStore.architecture, from: text, digests: digests)
    try store.writeList(of: set)
    try install(try PathReader.names(in: ready), of: set, from: ready)
    if !late.isEmpty { try await get(late, whileBeginning: set, of: files.count, ready, progress) }
    try store.directory.removeTree(staging)
    if !isUnpacked { try store.note(request: request, of: set) }
    return set
  }

  /// Links the programs of those downloads that this node has already, as a former worker does.
  private func take(whatIsHereOf set: ProgramSet, among files: [[Download]], to ready: String)
    throws -> [String: Digest]
  {
    let missing = Set(try store.missing(of: set))
    let present = files.map { $0[0].programs }.filter(missing.isDisjoint).joined()
    let digests = set.digests.filter { present.contains($0.key) }
    for name in digests.keys where link("\(store.path(of: set))/\(name)", "\(ready)/\(name)") != 0 {
      throw Failure.system("store", name)
    }
    return digests
  }

  /// Gets the rest of a set, and gives each program its name as soon as it is here.
  private func get(
    _ late: [Download], whileBeginning set: ProgramSet, of total: Int, _ ready: String,
    _ progress: @escaping FetchProgress.Handler
  ) async throws {
    async let begun: Void? = begin?(set)
    _ = try await get(
      late.map { [$0] }, after: total - late.count, of: total, like: nil, to: ready, progress
    ) { digests in
      if let name = digests.keys.first(where: { digests[$0] != set.digests[$0] }) {
        throw Failure("the source has changed its \(name) meanwhile. Repeat the command", .damaged)
      }
      try install(Array(digests.keys), of: set, from: ready)
    }
    try await begun
  }

  /// Returns for each file the downloads that may stand for it, the best first.
  private func downloads(
    of release: KubernetesRelease, _ wanted: Set<String>, after model: ProgramSet?, _ isCopy: Bool
  ) async throws -> [[Download]] {
    let architecture = ProgramStore.architecture
    var files = Download.kubernetes(release, for: architecture).map { [$0] }
    for companion in Companion.allCases {
      var running: ProgramVersion?
      if let model, !isCopy { running = try await companion.version(in: store.path(of: model)) }
      let chosen = choices.last { $0.companion == companion }.map { [$0.version] }
      let set = try store.chosenVersion(of: companion.rawValue).flatMap { ProgramVersion($0[...]) }
        .map { [$0] }
      let candidates = companion.candidates(after: running)
      let usual = isNamed || isCopy ? candidates : [candidates[0]]
      // The set that is copied may be older than that setting.
      let versions = chosen ?? (isCopy ? (set ?? []) + usual : set ?? usual)
      files.append(versions.map { Download.of(companion, $0, for: architecture) })
    }
    return files.filter { wanted.contains($0[0].programs[0]) }
  }

  private func install(_ names: [String], of set: ProgramSet, from ready: String) throws {
    for name in try store.missing(of: set, among: Set(names)) {
      let path = "\(store.path(of: set))/\(name)"
      try store.install("\(ready)/\(name)", as: path)
      // Another node may have sent a part of it.
      try store.directory.remove(path + ".part")
    }
  }

  // MARK: The release

  private func release(_ version: String?) async throws -> KubernetesRelease {
    var typed = version ?? (isNamed ? nil : pinned.patch) ?? Download.defaultRelease
    if version == nil, isNamed, !isUnpacked, try await lacks(Self.newestPatch(of: typed)) {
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

  private static func release(in directory: String) async throws -> KubernetesRelease {
    let words = try await LocalMachine.run([directory + "/kubelet", "--version"], .longTimeout)
    guard let release = KubernetesRelease(words.trimmingPrefix("Kubernetes v")) else {
      throw Failure(
        "that kubelet names no release of Kubernetes, but prints "
          + "\(quoted(String(words.prefix(100)))). Take the official one")
    }
    return release
  }

  // MARK: A directory of programs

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
      let earlier = required.contains(name) ? nil : model.map { "\(store.path(of: $0))/\(name)" }
      paths[name] = ["\(text)/\(name)", earlier].compactMap(\.self).first(where: Self.isFile)
    }
    let needed =
      required + (paths["containerd"] == nil ? [] : ProgramSet.runtimeTools)
      + (paths["ptp"] == nil ? [] : ProgramSet.networkPlugins)
    if case let missing = needed.filter({ paths[$0] == nil }), !missing.isEmpty {
      throw Failure("\(text) lacks \(joinedList(missing, "and")); put all binaries there", .usage)
    }
    for (place, (name, path)) in paths.sorted(by: { $0.key < $1.key }).enumerated() {
      progress(FetchProgress(name: name, done: place, total: paths.count, bytes: 0))
      try store.requireRoom()
      try await LocalMachine.run(["install", "--", path, ready], .init(limit: .seconds(3600)))
    }
  }
}
