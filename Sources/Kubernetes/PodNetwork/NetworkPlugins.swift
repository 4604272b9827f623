import Glibc
import Membership
import NodeFiles
import Platform

/// Where the container runtime looks for network plugins and their configuration.
package struct NetworkPlugins: Codable, Equatable, Sendable {
  package var programs: String = "/opt/cni/bin"
  package var configurations: String = "/etc/cni/net.d"
  /// The folder from which muster copies plugins there; nil if it takes the machine's.
  package var source: String?

  package init() {}

  /// It sorts behind the files of Calico, Cilium, flannel and Multus, which therefore win.
  private var file: String { configurations + "/10-muster.conflist" }
  /// Copies have names of their own, so that no other plugin's files are replaced.
  var prefix: String { source == nil ? "" : "muster-" }

  /// The configuration of another plugin, unless muster's is there already.
  package var rival: String? {
    guard FileStatus(file) == nil else { return nil }
    return FileSystem.names(in: configurations).first { name in
      [".conf", ".conflist", ".json"].contains(where: name.hasSuffix)
        && !["podman", "nerdctl"].contains { name.firstRange(of: $0) != nil }
    }.map { escapedForDisplay("\(configurations)/\($0)") }
  }

  /// Returns where a plugin is. The runtime itself asks for `loopback`, by that name.
  func path(of name: String) -> String { "\(programs)/\(name == "loopback" ? "" : prefix)\(name)" }

  /// The plugins, and all configurations among which the runtime chooses.
  package var files: [String] {
    ProgramSet.networkPlugins.map(path)
      + FileSystem.names(in: configurations).map { "\(configurations)/\($0)" }
  }

  var missing: [String] {
    source == nil ? ProgramSet.networkPlugins.filter { FileStatus("\(programs)/\($0)") == nil } : []
  }

  func install(_ configuration: String, with directory: DataDirectory) async throws {
    for name in ProgramSet.networkPlugins {
      guard let source, let original = FileStatus("\(source)/\(name)", followingLinks: true) else {
        continue
      }
      let path = path(of: name)
      if let copy = FileStatus(path), copy.size > 0,
        name == "loopback" || (copy.size, copy.seconds) == (original.size, original.seconds)
      {
        continue
      }
      try await ChildProcess.tool(["install", "-Dp", "--", "\(source)/\(name)", path + ".new"])
      try await ChildProcess.tool(["sync", "--", path + ".new"], .patient)
      guard rename(path + ".new", path) == 0, FileSystem.syncFolder(programs) == nil else {
        throw Failure.system("make", path)
      }
    }
    guard FileSystem.text(of: file) != configuration else { return }
    try directory.write(Array(configuration.utf8), to: file)
  }

  func remove() {
    unlink(file)
    guard source != nil else { return }
    for name in ProgramSet.networkPlugins { unlink("\(programs)/\(prefix)\(name)") }
  }
}
