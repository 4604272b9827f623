import Basics
import Glibc
import Membership
import NodeKit
import Platform
import Rules

/// Where the container runtime looks for network plugins and their configuration.
package struct NetworkPlugins: Codable, Equatable, Sendable {
  package var programs: String = "/opt/cni/bin"
  package var configurations: String = "/etc/cni/net.d"
  /// The directory from which muster copies plugins there; nil if it takes the machine's.
  package var source: String?

  package init() {}

  /// It sorts behind the files of Calico, Cilium, flannel and Multus, which therefore win.
  private var file: String { configurations + "/10-muster.conflist" }
  /// Copies have names of their own, so that no other plugin's files are replaced.
  var prefix: String { source == nil ? "" : "muster-" }

  /// Returns the configuration of another plugin, unless muster's is there already.
  package func rival() async throws -> String? {
    guard try await LocalMachine.status(of: file) == nil else { return nil }
    return try await LocalMachine.names(in: configurations).first { name in
      [".conf", ".conflist", ".json"].contains(where: name.hasSuffix)
        && !["podman", "nerdctl"].contains { name.firstRange(of: $0) != nil }
    }.map { escapedForDisplay("\(configurations)/\($0)") }
  }

  /// Returns where a plugin is. The runtime itself asks for `loopback`, by that name.
  func path(of name: String) -> String { "\(programs)/\(name == "loopback" ? "" : prefix)\(name)" }

  private var policyPlugin: String { "\(programs)/\(PolicyPlugin.name)" }

  /// The paths of the plugins.
  package var files: [String] { ProgramSet.networkPlugins.map(path) + [policyPlugin] }

  /// Returns whether the machine has the plugins, or muster brings them.
  func areAvailable() async throws -> Bool {
    guard source == nil else { return true }
    return Set(try await LocalMachine.names(in: programs)).isSuperset(of: ProgramSet.networkPlugins)
  }

  /// Installs the plugins, and has the runtime call a chain of them.
  func install(_ chain: [JSONValue], withPolicies: Bool, _ directory: DataDirectory) async throws {
    try await copyPrograms()
    let installed = try await LocalMachine.read(programs) { path in
      try PathReader.names(in: path).filter { access("\(path)/\($0)", X_OK) == 0 }
    }
    var own = chain
    if withPolicies {
      let script = try PolicyPlugin.script(for: directory)
      if try await LocalMachine.text(of: policyPlugin) != script
        || !installed.contains(PolicyPlugin.name)
      {
        try await LocalMachine.change(policyPlugin) {
          try directory.write(Array(script.utf8), to: $0, mode: 0o700)
        }
      }
      own.append(["type": .string(PolicyPlugin.name)])
    }
    let text = try await LocalMachine.text(of: file) ?? ""
    // A file that is no JSON is replaced.
    let old = try? JSON.decode(JSONValue.self, Array(text.utf8))
    let new = Self.configuration(of: own, after: old, isInstalled: installed.contains)
    if new != old {
      try await LocalMachine.change(file) {
        try directory.write(try JSON.encode(new, pretty: true) + [10], to: $0)
      }
    }
    if !withPolicies, installed.contains(PolicyPlugin.name) {
      try await LocalMachine.remove(policyPlugin)
    }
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
      guard let source,
        let original = try await LocalMachine.status(of: "\(source)/\(name)", followingLinks: true)
      else {
        continue
      }
      let path = path(of: name)
      if let copy = try await LocalMachine.status(of: path), copy.size > 0,
        name == "loopback" || (copy.size, copy.seconds) == (original.size, original.seconds)
      {
        continue
      }
      try await LocalMachine.run(["install", "-Dp", "--", "\(source)/\(name)", path + ".new"])
      try await LocalMachine.sync(path + ".new")
      try await LocalMachine.change(path) { path in
        guard rename(path + ".new", path) == 0,
          FileSystem.syncDirectory(FileSystem.parent(of: path)) == nil
        else {
          throw Failure.system("make", path)
        }
      }
    }
  }

  func remove() async throws {
    let copies = source == nil ? [] : ProgramSet.networkPlugins.map { "\(programs)/\(prefix)\($0)" }
    for path in [file, policyPlugin] + copies { try await LocalMachine.remove(path) }
  }
}
