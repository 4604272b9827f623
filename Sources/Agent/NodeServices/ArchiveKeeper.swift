import Components
import Logging
import Membership
import NodeCommands
import Platform
import Projections

/// Gives this node what the cluster's archives have: imported images, and the standard CNI plugins.
struct ArchiveKeeper: NodeService {
  let name: String
  /// Grows when `wanted` may have changed.
  let changes: VersionSignal
  /// Returns the archives by the keys of their settings; nil while those are not known.
  let wanted: @Sendable () async -> [String: StoredArchive]?
  /// Returns nil while muster's containerd does not run.
  let importer: @Sendable () async -> (any ImageImporter)?
  let source: any ArchiveSource
  let conditions: LocalConditions
  let alert: Shared<Alert?>
  let clock: any ServiceClock
  let logger: Logger

  /// The time after which an image that something has removed comes back.
  private static let checkInterval = Duration.seconds(60)
  private static let retryInterval = Duration.seconds(10)
  private static let startInterval = Duration.seconds(1)
  /// An archive that no setting names may be one of an import, or of a rollout that is taken back.
  private static let keepingTime = Duration.seconds(3600)

  func run() async {
    var unusedSince: [String: Duration] = [:]
    var earlier: [String: StoredArchive]?
    while !Task.isCancelled {
      let version = changes.version
      var pause = Self.checkInterval
      if let wanted = await wanted() {
        if let importer = await importer() {
          let problems = await apply(wanted, with: importer)
          let isNew = problems.keys.contains { earlier != nil && earlier?[$0] != wanted[$0] }
          report(problems)
          if wanted != earlier || problems.isEmpty {
            conditions.noteArchives(wanted, problem: isNew ? alert.value?.text : nil)
          }
          earlier = wanted
          if !problems.isEmpty { pause = Self.retryInterval }
        } else if !wanted.isEmpty || earlier?.isEmpty == false {
          pause = Self.startInterval
        }
        sweep(except: wanted, &unusedSince)
      }
      await clock.wait(for: changes, above: version, atMost: pause)
    }
  }

  private func report(_ problems: [String: String]) {
    guard let (key, reason) = problems.min(by: { $0.key < $1.key }), !Task.isCancelled else {
      alert.replace(by: nil)
      return
    }
    let image = key.trimmingPrefix(SettingKey.image)
    let isPlugins = key == SettingKey.cniPlugins
    alert.replace(
      by: Alert(
        kind: Alert.kubernetes,
        text: "\(name) lacks \(isPlugins ? "the CNI plugins" : "the image \(image)"): \(reason)",
        fix: isPlugins
          ? "muster enable cni-plugins"
          : "import its archive again, or give it up: muster images remove \(image)"))
  }

  /// Returns why settings are not followed, by their keys.
  private func apply(_ all: [String: StoredArchive], with importer: any ImageImporter) async
    -> [String: String]
  {
    var wanted = all.filter { $0.value.architectures.contains(source.architecture) }
    var problems: [String: String] = [:]
    do {
      try await applyPlugins(wanted.removeValue(forKey: SettingKey.cniPlugins), with: importer)
    } catch {
      problems[SettingKey.cniPlugins] = "\(error)"
    }
    var images = SharedImages(wanted, imported: importer.sharedImages)
    do {
      if !images.isEmpty { try await applyImages(&images, with: importer) }
    } catch {
      logger.debug("the cluster's images are not checked: \(error)")
      images.giveUp(because: "\(error)")
    }
    if source.servesOthers { await keepCopies(of: all) }
    return problems.merging(images.problems) { first, _ in first }
  }

  private func applyPlugins(_ archive: StoredArchive?, with importer: any ImageImporter)
    async throws
  {
    guard importer.pluginArchive != archive?.digest else { return }
    try importer.removePlugins()
    guard let archive else { return }
    try await using(archive) { try await importer.installPlugins(from: $0, digest: archive.digest) }
  }

  private func applyImages(_ images: inout SharedImages, with importer: any ImageImporter)
    async throws
  {
    images.present = try await importer.names()
    while let archive = images.nextArchive() {
      do {
        try await using(archive) { path in
          let names = try await source.images(in: archive)
          try await importer.load(path)
          images.noteImport(of: archive, with: names, present: try await importer.names())
          try importer.note(sharedImages: images.imported)
        }
      } catch {
        images.noteFailure(of: archive, "\(error)")
      }
    }
    for name in images.surplus {
      try await importer.remove(name)
      images.imported[name] = nil
      try importer.note(sharedImages: images.imported)
    }
  }

  private func using(_ archive: StoredArchive, _ work: (String) async throws -> Void) async throws {
    try await source.fetch(archive)
    try await work(source.path(of: archive))
    if !source.servesOthers { try source.delete(source.path(of: archive)) }
  }

  /// Nodes that join later need them, also for another processor.
  private func keepCopies(of all: [String: StoredArchive]) async {
    for archive in Set(all.values) {
      do { try await source.fetch(archive) } catch {
        logger.debug("this node has no copy of the archive \(archive.digest): \(error)")
      }
    }
  }

  private func sweep(except wanted: [String: StoredArchive], _ since: inout [String: Duration]) {
    let used = wanted.values.map(source.path)
    let unused = source.files.filter { file in !used.contains(where: file.hasPrefix) }
    since = unused.reduce(into: [:]) { [since] in $0[$1] = since[$1] ?? clock.time }
    for (file, start) in since where clock.time - start >= Self.keepingTime {
      do { try source.delete(file) } catch { logger.warning("\(error)") }
    }
  }
}
