import Basics
import FeatureKit
import Kubernetes
import Logging
import Membership
import Platform
import Projections

/// Gives this node what the cluster's tarballs have: imported images, and the standard CNI plugins.
struct SharedImageKeeper: Keeper {
  let condition: ConditionID = "shared-images"
  let duty = "keep the cluster's images"
  let longestPass = Duration.seconds(3600)
  let components: any ComponentAccess
  let source: any TarballSource
  /// The settings that were last applied.
  var earlier: [String: Tarball]?
  var unusedSince: [String: Instant] = [:]

  var signals: [VersionSignal] { [components.changes] }

  /// The time after which an image that something has removed comes back.
  private static let checkInterval = Duration.seconds(60)
  /// The time after which an import that has failed is made again.
  private static let importInterval = Duration.seconds(10)
  private static let startInterval = Duration.seconds(1)
  /// A tarball that no setting names may be one of an import, or of a rollout that is taken back.
  private static let retention = Duration.seconds(3600)

  mutating func pass(_ pass: inout KeeperPass) async throws {
    pass.again(after: Self.checkInterval)
    guard let wanted = await components.wantedTarballs else { return pass.skip() }
    try await follow(wanted, &pass)
    try sweep(except: wanted, at: pass.clock.now)
  }

  private mutating func follow(_ wanted: [String: Tarball], _ pass: inout KeeperPass) async throws {
    guard let importer = await components.imageImporter else {
      if !wanted.isEmpty || earlier?.isEmpty == false { pass.again(after: Self.startInterval) }
      return pass.skip()
    }

    let (problems, failure) = try await apply(wanted, with: importer)
    let alert = problems.min { $0.key < $1.key }.map {
      missingAlert(of: $0.key, $0.value, on: pass.node)
    }
    let isNew = problems.keys.contains { earlier != nil && earlier?[$0] != wanted[$0] }
    if wanted != earlier || problems.isEmpty {
      components.prerequisites.noteTarballs(wanted, problem: isNew ? alert?.text : nil)
    }
    earlier = wanted
    let missing =
      source.servesOthers
      ? await keepCopies(of: wanted.filter { problems[$0.key] == nil }, on: pass.node) : nil
    if let alert { pass.report(alert) }
    if let missing { pass.suspect(missing, gracePeriod: Self.checkInterval * 2) }
    if alert != nil { pass.again(after: Self.importInterval) }
    // A containerd that has just started does not answer yet.
    if alert == nil, let failure { throw Failure.unanswered(failure) }
  }

  private func missingAlert(of key: String, _ reason: String, on node: String, as form: String = "")
    -> Alert
  {
    let image = key.trimmingPrefix(SettingKey.image)
    let isPlugins = key == SettingKey.cniPlugins
    return Alert(
      condition, of: node,
      text:
        "\(node) lacks \(form)\(isPlugins ? "the CNI plugins" : "the image \(image)"): \(reason)",
      fix: isPlugins
        ? "muster enable cni-plugins; to do without them: muster disable cni-plugins"
        : "import its file again, or give it up: muster images remove \(image)")
  }

  /// Returns why settings are not followed, by their keys, and why the runtime could not be asked.
  private func apply(_ all: [String: Tarball], with importer: any ImageImporter) async throws -> (
    problems: [String: String], failure: (any Error)?
  ) {
    var wanted = all.filter { $0.value.architectures.contains(source.architecture) }
    var problems: [String: String] = [:]
    do {
      try await applyPlugins(wanted.removeValue(forKey: SettingKey.cniPlugins), with: importer)
    } catch {
      problems[SettingKey.cniPlugins] = "\(error)"
    }
    var images = SharedImages(wanted, imported: try importer.sharedImages)
    var failure: (any Error)?
    do {
      if !images.isEmpty { try await applyImages(&images, with: importer) }
    } catch {
      images.giveUp(because: "\(error)")
      failure = error
    }
    return (problems.merging(images.problems) { first, _ in first }, failure)
  }

  private func applyPlugins(_ tarball: Tarball?, with importer: any ImageImporter) async throws {
    guard try importer.pluginTarball != tarball?.digest else { return }
    guard let tarball else { return try await importer.removePlugins() }
    try await using(tarball) { try await importer.installPlugins(from: $0, digest: tarball.digest) }
  }

  private func applyImages(_ images: inout SharedImages, with importer: any ImageImporter)
    async throws
  {
    images.present = try await importer.names()
    while let tarball = images.nextTarball() {
      do {
        try await using(tarball) { path in
          let names = try await source.images(in: tarball)
          try await importer.load(path)
          images.noteImport(of: tarball, with: names, present: try await importer.names())
          try importer.note(sharedImages: images.imported)
        }
      } catch {
        images.noteFailure(of: tarball, "\(error)")
      }
    }
    for name in images.surplus {
      try await importer.remove(name)
      images.imported[name] = nil
      try importer.note(sharedImages: images.imported)
    }
  }

  private func using(_ tarball: Tarball, _ work: (String) async throws -> Void) async throws {
    try await source.fetch(tarball)
    try await work(source.path(of: tarball))
    if !source.servesOthers { try source.delete(source.path(of: tarball)) }
  }

  /// Backups and nodes that join later need them, also for another processor.
  /// - Returns: the alert about the first one that this node cannot get.
  private func keepCopies(of all: [String: Tarball], on node: String) async -> Alert? {
    var alert: Alert?
    for (key, tarball) in all.sorted(by: { $0.key < $1.key }) {
      do { try await source.fetch(tarball) } catch {
        alert =
          alert
          ?? missingAlert(
            of: key, "\(error)", on: node, as: "the copy for backups and new nodes of ")
      }
    }
    return alert
  }

  private mutating func sweep(except wanted: [String: Tarball], at now: Instant) throws {
    let used = wanted.values.map(source.path)
    let unused = try source.files.filter { file in !used.contains(where: file.hasPrefix) }
    unusedSince = unused.reduce(into: [:]) { [unusedSince] in $0[$1] = unusedSince[$1] ?? now }
    for (file, start) in unusedSince where now - start >= Self.retention {
      try source.delete(file)
    }
  }
}
