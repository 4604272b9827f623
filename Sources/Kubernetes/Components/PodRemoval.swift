// Ends all pods on a machine, and removes their mounts, routes and rules, as a reboot would. It
// needs no running containerd, and touches only what this node has brought.

import Glibc
package import NodeKit
import Platform
import PodNetwork

package enum PodRemoval {
  /// Returns whether the node has its own runtime, and so knows all of its containers.
  package static func isComplete(in directory: DataDirectory) -> Bool {
    directory.exists(directory.canonical.containers)
  }

  /// Returns whether the node has containers or a network of its own to remove.
  package static func hasWork(in directory: DataDirectory) -> Bool {
    isComplete(in: directory) || NodeNetwork.exists(in: directory)
  }

  /// Exists once this node's kubelet has run. Otherwise mounts and rules are another kubelet's.
  static func mark(in directory: DataDirectory) -> String { directory.components + "/has-pods" }

  /// The longest grace period in `muster stop`, which waits for ten minutes.
  static let graceOfStop = Duration.seconds(300)
  /// The longest grace period in a change of the node. Its command waits for a minute, as does
  /// systemd at a start.
  package static let graceOfChange: Duration = .seconds(30)

  /// Call it once the components have stopped. It can be repeated.
  /// - Parameter warn: gets the mounts, routes and rules that stay.
  /// - Throws: if a container may still run. All the rest is removed first.
  package static func run(
    in directory: DataDirectory, longestGrace: Duration, warn: @escaping @Sendable (String) -> Void
  ) async throws {
    guard hasWork(in: directory) else { return }
    let hasRuntime = isComplete(in: directory)
    // A cancelled task runs no program.
    try await uncancelled {
      func remove(_ what: String, _ work: () async throws -> Void) async {
        do { try await work() } catch { warn("cannot remove all of \(what): \(error)") }
      }
      var failure: (any Error)?
      if hasRuntime, try await ownsRuntime(directory) {
        do {
          try await endContainers(in: directory, longestGrace: longestGrace, warn: warn)
          await remove("the pods' addresses") { try await NodeNetwork.releaseAddresses(directory) }
        } catch { failure = error }
        await remove("the runtime", removeRuntime)
        await remove("the pods' namespaces", removeNamespaces)
      }
      await remove("the pods' network") { try await NodeNetwork.remove(from: directory) }
      if directory.exists(mark(in: directory)) {
        await remove("the kubelet's mounts") {
          if hasRuntime {
            try await unmount(["/var/lib/kubelet/pods/", "/var/lib/kubelet/plugins/"])
          }
        }
        // One of the rules guards what route_localnet opens.
        await remove("the kernel's settings", KernelDefaults(directory).restore)
        await remove("the kubelet's rules") {
          try await removeRules()
          try directory.remove(mark(in: directory))
        }
      }
      if let failure { throw Failure("not all pods are stopped: \(failure)") }
    }
  }

  /// Ends the containers of the node's own runtime, and removes nothing else.
  /// - Parameter hasContainerd: whether that runs. It knows the signals, and reads the output.
  static func endContainers(
    in directory: DataDirectory, longestGrace: Duration, hasContainerd: Bool = false,
    warn: @escaping @Sendable (String) -> Void
  ) async throws {
    guard isComplete(in: directory), try await ownsRuntime(directory) else { return }
    var programs = directory.managedPrograms
    do { programs = try directory.programDirectory } catch { warn("\(error)") }
    let runc = programs.map { $0 + "/runc" } ?? "runc"
    let root = OwnRuntime.runcRoot + "/k8s.io"
    let runtime = hasContainerd ? RuntimeSocket(OwnRuntime.socket) : nil
    try await ContainerShutdown(
      runtime: runtime, runc: runc, root: root, limit: longestGrace, warn: warn
    ).run()
  }

  private static func ownsRuntime(_ directory: DataDirectory) async throws -> Bool {
    let owner = try await LocalMachine.text(of: OwnRuntime.ownerFile) ?? ""
    return owner.isEmpty || owner == directory.canonical.path
  }

  private static func removeRuntime() async throws {
    try await LocalMachine.change("/proc") { processes in
      for pid in try PathReader.names(in: processes).compactMap({ Int32($0) }) {
        let words = try (ProcFiles.read("\(processes)/\(pid)/cmdline") ?? "").split(separator: "\0")
        if words.first?.hasSuffix("/containerd-shim-runc-v2") == true,
          words.contains(OwnRuntime.socket[...])
        {
          kill(pid, SIGKILL)
        }
      }
    }
    try await LocalMachine.change(UsualSocket().path) { UsualSocket(path: $0).remove() }
    for file in [OwnRuntime.socket, OwnRuntime.ownerFile] { try await LocalMachine.remove(file) }
    try await unmount([OwnRuntime.stateDirectory + "/"])
  }

  private static func removeNamespaces() async throws {
    let names = try await LocalMachine.names(in: "/run/netns").filter { $0.hasPrefix("cni-") }
    try await tryAll(names) { name in
      // The namespaces of another runtime have processes.
      let lines = try await LocalMachine.run(["ip", "netns", "pids", name]).split(separator: "\n")
      guard lines.allSatisfy({ Int($0) == nil }) else { return }
      try await LocalMachine.run(["ip", "netns", "delete", name])
    }
  }

  private static func removeRules() async throws {
    try await tryAll(["iptables", "ip6tables", "nft"].filter { LocalMachine.find($0) != nil }) {
      tool in
      guard tool != "nft" else {
        // Deletes the tables of a kube-proxy with --proxy-mode=nftables.
        let lines = ["ip", "ip6"].map { "table \($0) kube-proxy\ndelete table \($0) kube-proxy\n" }
        try await LocalMachine.run([tool, "-f", "/dev/stdin"], .init(input: lines.joined()))
        return
      }
      let saved = try await LocalMachine.run([tool + "-save"])
      try await LocalMachine.run(
        [tool + "-restore", "--wait", "--noflush"], .init(input: removal(ofRulesIn: saved)))
      // iptables leaves out a table in which nft has written a rule.
      for name in ["filter", "nat", "mangle"]
      where saved.firstRange(of: "`\(name)' is incompatible") != nil {
        let table = IptablesTable(name, isIPv6: tool == "ip6tables")
        let ports = try await table.rules(of: "CNI-HOSTPORT-DNAT") ?? ""
        try await table.removeChains(where: ownership(ofChainsBeside: ports))
      }
    }
  }

  private static func unmount(_ directories: [String]) async throws {
    func mounted() async throws -> [String] {
      mounts(below: directories, in: try await LocalMachine.text(of: "/proc/self/mounts") ?? "")
    }
    try await tryAll(mounted()) { path in
      do { try await LocalMachine.run(["umount", "--lazy", "--", path]) } catch {
        // It may have gone with another one.
        if try await mounted().contains(path) { throw error }
      }
    }
  }

  /// Returns mount points from a mount table, the last first.
  static func mounts(below directories: [String], in table: String) -> [String] {
    table.split(separator: "\n").reversed()
      .compactMap { $0.split(separator: " ").dropFirst().first?.replacing("\\040", with: " ") }
      .map(String.init).filter { path in directories.contains(where: path.hasPrefix) }
  }

  /// Returns the test for the chains of kube-proxy, the kubelet and the plugin portmap.
  /// - Parameter rules: a listing with the rules of hostPorts.
  private static func ownership(ofChainsBeside rules: String) -> (Substring) -> Bool {
    // Podman and nerdctl use portmap, too.
    let ports = rules.split(separator: "\n").filter { $0.hasPrefix("-A CNI-HOSTPORT-DNAT ") }
    let own = ports.filter { $0.firstRange(of: #"name: \"muster\""#) != nil }
    let targets = Set(own.compactMap { $0.split(separator: " ").last })
    return { chain in
      chain.hasPrefix("KUBE-") || targets.contains(chain)
        || chain.hasPrefix("CNI-HOSTPORT-") && own.count == ports.count
    }
  }

  /// Returns the input for iptables-restore that removes those chains, and the rules that lead
  /// there.
  static func removal(ofRulesIn saved: String) -> String {
    let lines = saved.split(separator: "\n")
    let isOurs = ownership(ofChainsBeside: saved)
    var text = ""
    var chains = [Substring]()
    for line in lines {
      let words = line.split(separator: " ")
      if line.hasPrefix("*") {
        text += line + "\n"
      } else if line.hasPrefix(":"), isOurs(words[0].dropFirst()) {
        chains.append(words[0].dropFirst())
      } else if line.hasPrefix("-A "), !isOurs(words[1]), words.dropLast().last == "-j",
        words.last.map(isOurs) == true
      {
        text += "-D\(line.dropFirst(2))\n"
      } else if line == "COMMIT" {
        text += (chains.map { "-F \($0)\n" } + chains.map { "-X \($0)\n" }).joined() + "COMMIT\n"
        chains = []
      }
    }
    return text
  }
}
