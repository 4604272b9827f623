import Glibc
import KubernetesObjects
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

  private var policyPlugin: String { "\(programs)/\(PolicyPlugin.name)" }

  /// The plugins, and all configurations among which the runtime chooses.
  package var files: [String] {
    ProgramSet.networkPlugins.map(path) + [policyPlugin]
      + FileSystem.names(in: configurations).map { "\(configurations)/\($0)" }
  }

  var missing: [String] {
    source == nil ? ProgramSet.networkPlugins.filter { FileStatus("\(programs)/\($0)") == nil } : []
  }

  /// Installs the plugins, and has the runtime call a chain of them.
  func install(_ chain: [JSONValue], withPolicies: Bool, _ directory: DataDirectory) async throws {
    try await copyPrograms()
    var own = chain
    if withPolicies {
      let script = try PolicyPlugin.script(for: directory)
      if FileSystem.text(of: policyPlugin) != script || access(policyPlugin, X_OK) != 0 {
        try directory.write(Array(script.utf8), to: policyPlugin, mode: 0o700)
      }
      own.append(["type": .string(PolicyPlugin.name)])
    }
    // A file that cannot be read is replaced.
    let old = try? JSON.decode(JSONValue.self, Array(FileSystem.text(of: file).utf8))
    let new = Self.configuration(of: own, after: old) { access("\(programs)/\($0)", X_OK) == 0 }
    if new != old { try directory.write(try JSON.encode(new, pretty: true) + [10], to: file) }
    if !withPolicies { unlink(policyPlugin) }
  }

  /// Returns the configuration with muster's plugins. Those that others have added, as a service
  /// mesh does, stay behind them while their programs are there.
  static func configuration(
    of own: [JSONValue], after old: JSONValue?, isInstalled: (String) -> Bool
  ) -> JSONValue {
    let added = (old?["plugins"].elements ?? []).filter { plugin in
      let type = plugin["type"].text
      let isOwn = type.hasPrefix("muster-") || ProgramSet.networkPlugins.contains(type)
      return !type.isEmpty && !isOwn && isInstalled(type)
    }
    return ["cniVersion": "0.4.0", "name": "muster", "plugins": .array(own + added)]
  }

  private func copyPrograms() async throws {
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
  }

  func remove() {
    unlink(file)
    unlink(policyPlugin)
    guard source != nil else { return }
    for name in ProgramSet.networkPlugins { unlink("\(programs)/\(prefix)\(name)") }
  }
}
