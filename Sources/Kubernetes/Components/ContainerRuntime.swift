// The container runtime of a node: muster's own containerd, or the machine's.

import Basics
import FoundationEssentials
import Glibc
import Membership
package import NodeKit
import Platform
package import PodNetwork

/// muster's own containerd. It has its own socket and directories, so Docker's goes on beside it.
enum OwnRuntime {
  static let stateDirectory = "/run/muster"
  static let socket = stateDirectory + "/containerd.sock"
  static let runcRoot = stateDirectory + "/runc"
  static let pauseImage = "localhost/muster/pause:1"

  /// Names the data directory whose runtime has that directory.
  static let ownerFile = stateDirectory + "/owner"

  static func otherOwner(than directory: DataDirectory) throws -> String? {
    let owner = try PathReader.text(of: ownerFile) ?? ""
    return owner.isEmpty || owner == directory.canonical.path ? nil : owner
  }

  /// Throws if containerd must not start.
  static func claim(for directory: DataDirectory) throws {
    if let owner = try otherOwner(than: directory) {
      throw Failure("the node of \(escapedForDisplay(owner)) has this machine's runtime")
    }
    try directory.write(Array(directory.canonical.path.utf8), to: ownerFile)
    // The root of a pod with `hostUsers: false` is an ordinary user, who has to pass through.
    guard chmod(Self.stateDirectory, 0o711) == 0 else {
      throw Failure.system("open up", Self.stateDirectory)
    }
  }

  /// The archive of that image, which the package has; nil beside a program that was only built.
  static var pauseTarball: String? {
    let prefix = FileSystem.parent(of: FileSystem.parent(of: ThisProgram.path))
    let path = prefix + "/lib/muster/pause.tar"
    return FileStatus(path) == nil ? nil : path
  }

  /// With cgroup v2, systemd must be the only one to manage cgroups.
  static var usesSystemd: Bool {
    ["/run/systemd/system", "/sys/fs/cgroup/cgroup.controllers"].allSatisfy {
      FileStatus($0) != nil
    }
  }

  /// Root in a container may lack CAP_SYS_RESOURCE.
  private static var mayProtectFromOOM: Bool {
    let lines = (ProcFiles.text("/proc/self/status") ?? "").split(separator: "\n")
    let mask = lines.first { $0.hasPrefix("CapEff:") }.flatMap { UInt64($0.suffix(16), radix: 16) }
    return (mask ?? .max) & 1 << 24 != 0
  }

  /// The part of the configuration for which a containerd of release 0.4.0 is not restarted.
  static let hookAnnotations = #", "\#(PreStopHook.annotation)", "\#(PreStopHook.portsAnnotation)""#

  /// Returns the configuration, in the version that containerd 1 and 2 both read.
  static func configuration(programs: String, _ directory: DataDirectory) -> String {
    let cri = #"plugins."io.containerd.grpc.v1.cri""#
    let plugins = NetworkPlugins()
    return """
      version = 2
      root = \(quoted(directory.containers))
      state = "\(stateDirectory)/containerd"
      imports = [\(quoted(directory.path + "/args/containerd.d/*.toml"))]
      [grpc]
      address = "\(socket)"
      [plugins."io.containerd.internal.v1.opt"]
      path = \(quoted(directory.containers + "/opt"))
      [\(cri)]
      \(pauseTarball == nil ? "" : "sandbox_image = \"\(pauseImage)\"")
      image_pull_with_sync_fs = true
      restrict_oom_score_adj = \(!mayProtectFromOOM)
      [\(cri).cni]
      bin_dir = "\(plugins.programs)"
      conf_dir = "\(plugins.configurations)"
      [\(cri).registry]
      config_path = \(quoted(RegistryFiles.root(in: directory)))
      [\(cri).containerd.runtimes.runc]
      runtime_type = "io.containerd.runc.v2"
      runtime_path = \(quoted(programs + "/containerd-shim-runc-v2"))
      container_annotations = ["\(ContainerShutdown.graceAnnotation)"\(hookAnnotations)]
      [\(cri).containerd.runtimes.runc.options]
      BinaryName = \(quoted(programs + "/runc"))
      Root = "\(runcRoot)"
      SystemdCgroup = \(usesSystemd)

      """
  }

}

/// What a node has to know about its runtime.
struct RuntimeFacts: Equatable, Sendable {
  var usesSystemd = false
  var plugins = NetworkPlugins()
  /// Like `[1, 6, 20]`; empty if it is unknown.
  var version: [Int] = []

  init() {}

  /// Reads containerd's configuration, and what `containerd --version` prints.
  init(configuration: String, version words: String) {
    var defaultRuntime = "runc"
    var section = ""
    var sectionsWithSystemd: [String] = []
    for line in configuration.split(separator: "\n").map({ $0.filter { !$0.isWhitespace } }) {
      let parts = line.split { "=[],\"'".contains($0) }.map(String.init)
      if line.hasPrefix("[") { section = parts.joined() }
      guard parts.count > 1 else { continue }
      switch parts[0] {
      case "default_runtime_name": defaultRuntime = parts[1]
      case "SystemdCgroup" where parts[1].hasPrefix("true"): sectionsWithSystemd.append(section)
      // The image verifier of containerd 2 has a `bin_dir`, too.
      case "bin_dir" where section.hasSuffix(".cni"), "bin_dirs": plugins.programs = parts[1]
      case "conf_dir": plugins.configurations = parts[1]
      default: break
      }
    }
    // Other runtimes, as for a GPU, may have another driver.
    usesSystemd = sectionsWithSystemd.contains {
      $0.firstRange(of: ".runtimes.\(defaultRuntime).options") != nil
    }
    let number = words.split(separator: " ").dropFirst(2).first?.trimmingPrefix("v") ?? ""
    version = number.split(separator: ".").prefix(3).compactMap {
      Int($0.prefix(while: \.isNumber))
    }
  }

  /// The machine's configuration of containerd; empty if it has none.
  static var file: String {
    get throws { try PathReader.text(of: "/etc/containerd/config.toml") ?? "" }
  }

  /// Asks the machine's containerd, which knows the files that its configuration imports. The
  /// kubelet needs the same cgroup driver, and can only ask containerd 2 for it.
  static func ofMachine() async throws -> RuntimeFacts {
    // The machine may have another runtime, or a containerd outside the standard directories.
    let dump = try? await LocalMachine.run(["containerd", "config", "dump"])
    return RuntimeFacts(
      configuration: try dump ?? file,
      version: (try? await LocalMachine.run(["containerd", "--version"])) ?? "")
  }

  /// Says if containerd's makers do not list this version for a release.
  func misfit(with release: KubernetesRelease) -> String? {
    let oldest =
      switch release.minor {
      case ..<34: [1, 6, 36]
      case 34: [1, 6, 39]
      case 35: [1, 7, 28]
      default: [2, 2, 0]
      }
    func text(_ version: [Int]) -> String { version.map(String.init).joined(separator: ".") }
    guard version.count == 3, version.lexicographicallyPrecedes(oldest) else { return nil }
    return "the machine's containerd \(text(version)) is older than \(text(oldest)), the oldest "
      + "that its makers list for Kubernetes 1.\(release.minor)"
  }
}

extension NetworkPlugins {
  /// Returns those of a node that runs from a directory.
  /// - Parameter isManaged: whether muster has fetched the directory.
  package static func of(_ programs: String, isManaged: Bool) async throws -> NetworkPlugins {
    let isOwn = isManaged && FileStatus(programs + "/containerd") != nil
    var plugins = isOwn ? NetworkPlugins() : try await RuntimeFacts.ofMachine().plugins
    if FileStatus(programs + "/ptp") != nil { plugins.source = programs }
    return plugins
  }
}

extension DataDirectory {
  /// The socket of muster's own containerd; nil if this node has none.
  package var runtimeSocket: String? { PodRemoval.isComplete(in: self) ? OwnRuntime.socket : nil }
}

extension DataDirectory {
  /// The words that call runc for the containers of pods; nil if muster does not run containerd.
  package var runc: [String]? {
    get throws {
      guard exists(canonical.containers), let programs = try programDirectory else { return nil }
      return [programs + "/runc", "--root", OwnRuntime.runcRoot + "/k8s.io"]
    }
  }
}
