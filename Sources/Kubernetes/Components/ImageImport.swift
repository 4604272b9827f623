import NodeFiles
import Platform

/// Imports image archives into a container runtime: the pause image, and those in `images/`.
package protocol ImageImporter: Sendable {
  /// Writes the program of the pause image again where a power cut has left it empty.
  func mendPauseImage() async throws
  /// Imports the pause image unless the runtime has it.
  func ensurePauseImage() async throws
  /// The archives that are new or have changed, each with a text that changes with it.
  var waiting: [(name: String, mark: String)] { get }
  /// Imports a waiting archive.
  func add(_ name: String, mark: String) async throws
}

/// Imports into muster's own containerd.
struct ImageImport: ImageImporter {
  private let directory: DataDirectory
  private let ctr: [String]
  /// Keeps the kubelet from collecting an image as garbage.
  private static let pinned = "io.cri-containerd.pinned=pinned"
  private static let importLimit = Duration.seconds(3600)

  init(_ directory: DataDirectory, programs: String) {
    self.directory = directory
    ctr = [programs + "/ctr", "--address", OwnRuntime.socket, "--namespace", "k8s.io", "images"]
  }

  /// No pod starts without it, and containerd 1.6 lets the kubelet collect it as garbage.
  func ensurePauseImage() async throws {
    let name = OwnRuntime.pauseImage
    guard let archive = OwnRuntime.pauseArchive,
      try await !ChildProcess.tool(ctr + ["list", "--quiet", "name==" + name]).contains("/")
    else { return }
    try await ChildProcess.tool(ctr + ["import", archive], .patient)
    try await ChildProcess.tool(ctr + ["label", name, Self.pinned])
    try await sync()
  }

  /// A new import would not help: containerd keeps what it has unpacked while a pod refers to it.
  func mendPauseImage() async throws {
    guard let archive = OwnRuntime.pauseArchive else { return }
    let outer = directory.containers + "/pause-layer.tar"
    for layer in Self.emptiedPauseLayers(in: directory.containers) {
      let rename = "--transform=s/^/pause-/"
      try await ChildProcess.tool([
        "tar", "-xf", archive, "-C", directory.containers, rename, "layer.tar",
      ])
      try await ChildProcess.tool(["tar", "-xf", outer, "-C", layer, "--overwrite", "pause"])
      try directory.remove(outer)
      try await sync()
    }
  }

  /// Returns the unpacked layers that have nothing but an empty file `pause`.
  static func emptiedPauseLayers(in root: String) -> [String] {
    let snapshots = root + "/io.containerd.snapshotter.v1.overlayfs/snapshots"
    return FileSystem.names(in: snapshots).map { "\(snapshots)/\($0)/fs" }.filter { layer in
      guard let file = FileStatus(layer + "/pause"), file.kind == .file else { return false }
      return file.size == 0 && file.mode & 0o111 != 0 && FileSystem.names(in: layer) == ["pause"]
    }
  }

  /// containerd does not sync what it unpacks at an import.
  private func sync() async throws {
    try await ChildProcess.tool(["sync", "--file-system", directory.containers], .patient)
  }

  var waiting: [(name: String, mark: String)] {
    FileSystem.names(in: directory.images).filter { $0.hasSuffix(".tar") }.compactMap { name in
      guard let file = FileStatus("\(directory.images)/\(name)", followingLinks: true) else {
        return nil
      }
      let mark = "\(file.size) \(file.seconds) \(file.nanoseconds)"
      return FileSystem.text(of: note(name)) == mark ? nil : (name, mark)
    }
  }

  /// It lies with the images, so that both are deleted together.
  private func note(_ name: String) -> String { "\(directory.containers)/imported/\(name)" }

  func add(_ name: String, mark: String) async throws {
    // containerd 1.6 knows neither that option nor the label.
    let pins =
      try await ChildProcess.tool(ctr + ["import", "--help"]).firstRange(of: "--label") != nil
    let words =
      ["import"] + (pins ? ["--label", Self.pinned] : []) + ["\(directory.images)/\(name)"]
    try await ChildProcess.tool(ctr + words, .init(limit: Self.importLimit))
    try await sync()
    try directory.write(Array(mark.utf8), to: note(name))
  }
}
