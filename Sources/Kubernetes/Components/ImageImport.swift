package import Basics
import Membership
import NodeKit
import Platform

/// Imports image tarballs into a container runtime: the pause image, those in `images/`, and the
/// cluster's.
package protocol ImageImporter: Sendable {
  /// Writes the program of the pause image again where a power cut has left it empty.
  func mendPauseImage() async throws
  /// Imports the pause image unless the runtime has it.
  func ensurePauseImage() async throws
  /// The tarballs that are new or have changed, each with a text that changes with it.
  var waiting: [(name: String, mark: String)] { get async throws }
  /// Imports a waiting tarball.
  func add(_ name: String, mark: String) async throws
  /// Makes the tarballs wait again whose images have gone from the runtime.
  func findLostImages() async throws

  /// Returns the names of all images.
  func names() async throws -> Set<String>
  /// Imports the tarball at a path, which is not compressed.
  func load(_ path: String) async throws
  /// Removes an image. Its running containers go on.
  func remove(_ name: String) async throws
  /// As `SharedImages.imported`.
  var sharedImages: [String: String] { get throws }
  /// Stores that.
  func note(sharedImages: [String: String]) throws

  /// The tarball from which the standard CNI plugins were installed.
  var pluginTarball: Digest? { get throws }
  /// Installs those that the machine lacks, in place of those that were installed.
  func installPlugins(from path: String, digest: Digest) async throws
  /// Removes those that were installed.
  func removePlugins() async throws
}

/// Imports into muster's own containerd.
struct ImageImport: ImageImporter {
  let directory: DataDirectory
  private let ctr: [String]
  var pauseTarball = OwnRuntime.pauseTarball
  /// Keeps the kubelet from collecting an image as garbage.
  private static let pinLabel = "io.cri-containerd.pinned"
  private static let pinned = pinLabel + "=pinned"
  private static let archiveLabel = "muster-archive"
  /// containerd unpacks the compressed ones.
  private static let suffixes = [".tar", ".tar.gz", ".tgz", ".tar.zst"]
  private static let importLimit = Duration.seconds(3600)
  #if arch(arm64)
    private static let architecture = "arm64"
  #else
    private static let architecture = "amd64"
  #endif

  init(_ directory: DataDirectory, programs: String) {
    self.directory = directory
    ctr = [programs + "/ctr", "--address", OwnRuntime.socket, "--namespace", "k8s.io", "images"]
  }

  /// No pod starts without it, and containerd 1.6 lets the kubelet collect it as garbage.
  func ensurePauseImage() async throws {
    let name = OwnRuntime.pauseImage
    guard let tarball = pauseTarball,
      try await list("name==\(quoted(name)),labels.\(quoted(Self.pinLabel))==pinned").isEmpty
    else { return }
    try await LocalMachine.run(ctr + ["import", tarball], .longTimeout)
    try await sync()
    // The label comes last, since it says that nothing is left to do.
    try await LocalMachine.run(ctr + ["label", name, Self.pinned])
  }

  /// A new import would not help: containerd keeps what it has unpacked while a pod refers to it.
  func mendPauseImage() async throws {
    guard let tarball = pauseTarball else { return }
    let outer = directory.containers + "/pause-layer.tar"
    for layer in try await LocalMachine.read(directory.containers, Self.emptiedPauseLayers) {
      let rename = "--transform=s/^/pause-/"
      try await LocalMachine.run([
        "tar", "-xf", tarball, "-C", directory.containers, rename, "layer.tar",
      ])
      try await LocalMachine.run(["tar", "-xf", outer, "-C", layer, "--overwrite", "pause"])
      try directory.remove(outer)
      try await sync()
    }
  }

  /// Returns the unpacked layers that have nothing but an empty file `pause`.
  static func emptiedPauseLayers(in root: String) throws -> [String] {
    let snapshots = root + "/io.containerd.snapshotter.v1.overlayfs/snapshots"
    return try PathReader.names(in: snapshots).map { "\(snapshots)/\($0)/fs" }.filter { layer in
      guard let file = try PathReader.status(of: layer + "/pause"), file.kind == .file else {
        return false
      }
      return try file.size == 0 && file.mode & 0o111 != 0
        && PathReader.names(in: layer) == ["pause"]
    }
  }

  /// containerd does not sync what it unpacks at an import.
  private func sync() async throws {
    try await LocalMachine.run(["sync", "--file-system", directory.containers], .longTimeout)
  }

  // MARK: The tarballs in `images/`

  var waiting: [(name: String, mark: String)] {
    // The operator may have linked the directory or its files to a share.
    get async throws { try await LocalMachine.read(directory.images) { _ in try readWaiting() } }
  }

  private func readWaiting() throws -> [(name: String, mark: String)] {
    let names = try PathReader.names(in: directory.images)
    return try names.filter { Self.suffixes.contains(where: $0.hasSuffix) }.compactMap { name in
      let status: FileStatus?
      do {
        status = try PathReader.status(of: "\(directory.images)/\(name)", followingLinks: true)
      } catch {
        // Its import then fails and is reported, and the other files go on.
        return (name, "unreadable")
      }
      guard let file = status else { return nil }
      let mark = "\(file.size) \(file.seconds) \(file.nanoseconds)"
      return try note(of: name).first == mark ? nil : (name, mark)
    }
  }

  /// They lie with the images, so that both are deleted together.
  private var notes: String { directory.containers + "/imported" }

  /// Returns the mark of a tarball when it was imported, and then the names of its images.
  private func note(of name: String) throws -> [String] {
    (try PathReader.text(of: "\(notes)/\(name)") ?? "").split(separator: "\n").map(String.init)
  }

  func add(_ name: String, mark: String) async throws {
    let label = SettingFiles.digest(of: Array((name + mark).utf8)).description.prefix(16)
    try await load(
      "\(directory.images)/\(name)", isPlain: false, labels: ["\(Self.archiveLabel)=x\(label)"])
    let filter = "labels.\"\(Self.archiveLabel)\"==x\(label)"
    let names = try await list(filter).filter { ImageName($0)?.description == $0 }
    try directory.write(
      Array(([mark] + names).joined(separator: "\n").utf8), to: "\(notes)/\(name)")
  }

  func findLostImages() async throws {
    let tarballs = try await LocalMachine.names(in: notes)
    guard !tarballs.isEmpty else { return }
    let present = try await names()
    for tarball in tarballs where try !present.isSuperset(of: note(of: tarball).dropFirst()) {
      try directory.remove("\(notes)/\(tarball)")
    }
  }

  // MARK: Any image

  func names() async throws -> Set<String> { Set(try await list()) }

  /// Returns the names of the images that match. Lines with blanks are ctr's warnings.
  private func list(_ filters: String...) async throws -> [String] {
    let listing = try await LocalMachine.run(ctr + ["list", "--quiet"] + filters)
    return listing.split(separator: "\n").filter { !$0.contains(" ") }.map(String.init)
  }

  func load(_ path: String) async throws { try await load(path, isPlain: true, labels: []) }

  private func load(_ path: String, isPlain: Bool, labels: [String]) async throws {
    // containerd 1.6 knows neither of these options, nor the label that pins an image.
    let help = try await LocalMachine.run(ctr + ["import", "--help"])
    var options: [String] = []
    if help.firstRange(of: "--label") != nil {
      options += ([Self.pinned] + labels).flatMap { ["--label", $0] }
    }
    // That takes a third less time than containerd's transfer service, but unpacks no gzip.
    if isPlain, help.firstRange(of: "--local") != nil {
      // Without a platform, it wants the files for 386, too, which Docker lists and leaves out.
      options += ["--local", "--platform", "linux/\(Self.architecture)"]
    }
    try await LocalMachine.run(ctr + ["import"] + options + [path], .init(limit: Self.importLimit))
    try await completeNames()
    try await sync()
  }

  /// containerd keeps a short name like `web:1` as skopeo writes it. Kubernetes finds only full
  /// ones.
  private func completeNames() async throws {
    for name in try await list("labels.\(quoted(Self.pinLabel))==pinned")
    where !name.hasPrefix("sha256:") && !name.hasPrefix("import-") {
      guard let full = ImageName(name)?.description, full != name else { continue }
      try await LocalMachine.run(ctr + ["tag", "--local", "--force", name, full])
      try await LocalMachine.run(ctr + ["remove", name])
    }
  }

  /// The runtime also knows an image by its id, and frees it only without that name, too.
  func remove(_ name: String) async throws {
    let row = try await LocalMachine.run(ctr + ["list", "name==\(quoted(name))"])
    guard
      let digest = row.split(whereSeparator: \.isWhitespace).last(where: { $0.hasPrefix("sha256:") }
      )
    else { return }
    let others = try await list("target.digest==\(digest)").filter { $0 != name }
    let ids = others.allSatisfy { $0.hasPrefix("sha256:") } ? others : []
    try await LocalMachine.run(ctr + ["remove", name] + ids, .longTimeout)
  }

  private var sharedNote: String { directory.containers + "/shared-images" }

  var sharedImages: [String: String] {
    get throws {
      let lines = (try PathReader.text(of: sharedNote) ?? "").split(separator: "\n").map {
        $0.split(separator: " ")
      }
      return lines.filter { $0.count == 2 }.reduce(into: [:]) { $0[String($1[0])] = String($1[1]) }
    }
  }

  func note(sharedImages: [String: String]) throws {
    let lines = sharedImages.map { "\($0) \($1)\n" }.sorted()
    try directory.write(Array(lines.joined().utf8), to: sharedNote)
  }
}
