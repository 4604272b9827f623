// `muster upgrade` for muster itself. The agent that the command talks to is replaced meanwhile.

import Basics
import Kubernetes
import Membership
import NodeKit
import Platform

struct MusterUpgrade {
  /// Where the packages come from.
  enum Source {
    case files([String])
    /// Without a version, the next release.
    case repository(version: String?)

    /// Returns nil for the arguments of an upgrade of Kubernetes.
    init?(_ targets: [String]) {
      guard let first = targets.first else { return nil }
      if targets.allSatisfy(PackageFile.isNamed) {
        self = .files(targets)
      } else if first == "muster" {
        self = .repository(version: nil)
      } else if first.hasPrefix("muster=") {
        self = .repository(version: String(first.trimmingPrefix("muster=")))
      } else {
        return nil
      }
    }
  }

  let agent: LocalAgent
  let options: RolloutOptions
  let takesUnsigned: Bool
  let checkAndBackUp: (RolloutPlan) async throws -> Void

  func run(from source: Source) async throws {
    try agent.directory.requireNode()
    let file = try NodeFile.load(agent.directory)
    guard file?.role == .controlPlane, file?.isArbiter != true else {
      throw Failure("this node is no server; run the command on one", .refused)
    }
    switch source {
    case .files(let paths): try await install(paths, verifying: !takesUnsigned)
    case .repository(let version):
      let folder = agent.directory.upgrade + "-download"
      try agent.directory.removeTree(folder)
      try agent.directory.makeDirectory(folder)
      // The next upgrade deletes what is left.
      defer { try? agent.directory.removeTree(folder) }
      try await install(version, from: MusterRepository(in: folder))
    }
  }

  private func install(_ chosen: String?, from repository: MusterRepository) async throws {
    let versions = try await repository.versions()
    let cluster = try await agent.state()
    let ordered = cluster.agents.map(\.record.reported.release).sorted {
      NodeVersion($0).precedes($1)
    }
    guard let oldest = ordered.first, let newest = ordered.last else { return }
    // An upgrade that has begun comes to its end first.
    var version = cluster.setup.openRollout?.plan.release?.version ?? newest
    if version == oldest, !cluster.setup.lacksSequel(of: oldest) {
      version = MusterRelease.next(after: oldest, among: versions) ?? oldest
    }
    version = chosen ?? version
    guard try await isNeeded(version) else { return }
    guard versions.contains(version) else {
      throw Failure(
        "the repository has no muster \(escapedForDisplay(version)). It has: "
          + joinedList(Set(versions).sorted(), "and"), .refused)
    }
    Terminal.note("downloading muster \(version)")
    try await install(try await repository.download(version), verifying: false)
  }

  private func install(_ paths: [String], verifying: Bool) async throws {
    var files: [PackageFile] = []
    for path in paths { files.append(try await PackageFile(at: path)) }
    let versions = Set(files.map(\.version)).sorted()
    guard versions.count == 1, let version = versions.first else {
      throw Failure(
        "the files have muster \(joinedList(versions, "and")). Name those of one release", .usage)
    }
    guard try await isNeeded(version) else { return }
    if verifying { try await verify(files) }

    let store = TarballStore(agent.directory)
    var plan = RolloutPlan(.install)
    plan.release = MusterRelease(
      version: version, packages: try files.map { try $0.describe(for: store) })
    plan.isForced = options.force
    guard !options.dryRun else { return try await options.begin(plan, agent) }
    try await checkAndBackUp(plan)

    var packages: [MusterPackage] = []
    // Each node has a copy of its own by then. The store deletes in an hour what is left.
    defer {
      for package in packages { try? agent.directory.remove(store.path(of: package.file.digest)) }
    }
    for file in files { packages.append(try file.share(in: store)) }
    plan.release?.packages = packages
    let request = RolloutRequest(.begin(plan, isDryRun: false), reason: options.reason)
    try await agent.followUpgrade(to: version, beginningWith: request)
  }

  private func verify(_ files: [PackageFile]) async throws {
    guard let key = try await ReleaseKey.installed() else {
      return Terminal.note("note: no signature is checked, since this machine has no key of muster")
    }
    for file in files { try await key.verify(file) }
  }

  /// Returns whether a rollout has to begin. Otherwise it follows the open one, or says so.
  private func isNeeded(_ version: String) async throws -> Bool {
    if await agent.versionUnderWay() == version, !options.dryRun {
      try await agent.followUpgrade(to: version, beginningWith: RolloutRequest(.follow))
      return false
    }
    let cluster = try await agent.state()
    guard cluster.agents.allSatisfy({ $0.record.reported.release == version }) else { return true }
    if cluster.setup.lacksSequel(of: version), !options.dryRun {
      try await agent.follow(RolloutRequest(.completeUpgrade(to: version)))
    } else {
      Terminal.noteUnchanged("all nodes run muster \(version)")
    }
    return false
  }
}

extension LocalAgent {
  /// How long this node's agent may be away for its trial, and for the way back.
  private static let restartLimit = Duration.seconds(600)

  /// Returns the release of muster that the open rollout installs; nil if there is none.
  func versionUnderWay() async -> String? {
    // The request that follows says why this node has no state.
    try? await state().setup.openRollout?.plan.release?.version
  }

  /// Follows an upgrade of muster to its end, through the restarts of this node's agent.
  func followUpgrade(to version: String, beginningWith first: RolloutRequest) async throws {
    var request = first
    var last: String?
    var deadline: Deadline?
    func show(_ line: String) {
      deadline = Deadline(after: Self.restartLimit)
      if line != last { Terminal.note(line) }
      last = line
    }
    while true {
      do {
        try await follow(request, progress: show)
        break
      } catch  where error is NotRunning || error.exitStatus.mayPass {
        // Before its first line, the agent has refused the command.
        guard deadline?.hasPassed == false else { throw error }
        request = RolloutRequest(.follow)
        try await Task.sleep(for: .seconds(1))
      }
    }
    try await follow(RolloutRequest(.completeUpgrade(to: version)), progress: show)
  }
}
