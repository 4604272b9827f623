// Ends all pods on a machine, and removes their mounts, routes and rules, as a reboot would. It
// needs no running containerd, and touches only what this node has brought.

import Glibc
package import NodeFiles
import Platform
import PodNetwork

package enum PodRemoval {
  /// Returns whether the node has its own runtime, and so knows all of its containers.
  package static func isComplete(in directory: DataDirectory) -> Bool {
    directory.exists(directory.canonical.containers)
  }

  /// Exists once this node's kubelet has run. Otherwise mounts and rules are another kubelet's.
  static func mark(in directory: DataDirectory) -> String { directory.components + "/has-pods" }

  /// The longest grace period in `muster stop`, which waits for ten minutes.
  static let graceOfStop = Duration.seconds(300)
  /// The same in a change of the node. Its command waits for a minute, as does systemd at a start.
  package static let graceOfChange: Duration = .seconds(30)

  /// Call it once the components have stopped. It can be repeated.
  package static func run(
    in directory: DataDirectory, longestGrace: Duration, warn: @escaping @Sendable (String) -> Void
  ) async {
    let hasRuntime = isComplete(in: directory)
    guard hasRuntime || NodeNetwork.exists(in: directory) else { return }
    // A task of its own, since a cancelled one runs no program.
    await Task {
      if hasRuntime, OwnRuntime.otherOwner(than: directory) == nil {
        let runc = directory.programFolder.map { $0 + "/runc" } ?? "runc"
        await endContainers(runc: runc, longestGrace: longestGrace, warn: warn)
        NodeNetwork.releaseAddresses(directory)
      }
      await NodeNetwork.remove(from: directory, warn: warn)
      guard directory.exists(mark(in: directory)) else { return }
      defer { try? directory.remove(mark(in: directory)) }
      if hasRuntime { await unmount(["/var/lib/kubelet/pods/", "/var/lib/kubelet/plugins/"]) }
      for tool in ["iptables", "ip6tables"] {
        guard let saved = try? await ChildProcess.tool([tool + "-save"]) else { continue }
        _ = try? await ChildProcess.tool(
          [tool + "-restore", "--wait", "--noflush"], .init(input: removal(ofRulesIn: saved)))
      }
      // Those of a kube-proxy with --proxy-mode=nftables.
      for family in ["ip", "ip6"] {
        _ = try? await ChildProcess.tool(["nft", "delete", "table", family, "kube-proxy"])
      }
    }.value
  }

  private static func endContainers(
    runc: String, longestGrace: Duration, warn: @escaping @Sendable (String) -> Void
  ) async {
    let root = OwnRuntime.runcRoot + "/k8s.io"
    await ContainerShutdown(runc: runc, root: root, limit: longestGrace, warn: warn).run()
    for id in FileSystem.names(in: root) {
      _ = try? await ChildProcess.tool([runc, "--root", root, "delete", "--force", id])
    }
    for pid in FileSystem.names(in: "/proc").compactMap({ Int32($0) }) {
      let words = (ProcFiles.text("/proc/\(pid)/cmdline") ?? "").split(separator: "\0")
      if words.first?.hasSuffix("/containerd-shim-runc-v2") == true,
        words.contains(OwnRuntime.socket[...])
      {
        kill(pid, SIGKILL)
      }
    }
    await unmount([OwnRuntime.folder + "/"])
    // Those of another runtime have processes.
    for name in FileSystem.names(in: "/run/netns") where name.hasPrefix("cni-") {
      guard (try? await ChildProcess.tool(["ip", "netns", "pids", name])) == "" else { continue }
      _ = try? await ChildProcess.tool(["ip", "netns", "delete", name])
    }
    UsualSocket().remove()
    for file in [OwnRuntime.socket, OwnRuntime.ownerFile] { unlink(file) }
  }

  private static func unmount(_ folders: [String]) async {
    for path in mounts(below: folders, in: ProcFiles.text("/proc/self/mounts") ?? "") {
      _ = try? await ChildProcess.tool(["umount", "--lazy", "--", path])
    }
  }

  /// Returns mount points from a mount table, the last first.
  static func mounts(below folders: [String], in table: String) -> [String] {
    table.split(separator: "\n").reversed()
      .compactMap { $0.split(separator: " ").dropFirst().first?.replacing("\\040", with: " ") }
      .map(String.init).filter { path in folders.contains(where: path.hasPrefix) }
  }

  /// Returns the input for iptables-restore that removes the chains of kube-proxy, the kubelet and
  /// the plugin portmap, and the rules that lead there.
  static func removal(ofRulesIn saved: String) -> String {
    let lines = saved.split(separator: "\n")
    // Podman and nerdctl use portmap, too.
    let ports = lines.filter { $0.hasPrefix("-A CNI-HOSTPORT-DNAT ") }
    let own = ports.filter { $0.firstRange(of: #"name: \"muster\""#) != nil }
    let targets = Set(own.compactMap { $0.split(separator: " ").last })
    func isOurs(_ chain: Substring?) -> Bool {
      guard let chain else { return false }
      return chain.hasPrefix("KUBE-") || targets.contains(chain)
        || chain.hasPrefix("CNI-HOSTPORT-") && own.count == ports.count
    }
    var (text, chains) = ("", [Substring]())
    for line in lines {
      let words = line.split(separator: " ")
      if line.hasPrefix("*") {
        text += line + "\n"
      } else if line.hasPrefix(":"), isOurs(words[0].dropFirst()) {
        chains.append(words[0].dropFirst())
      } else if line.hasPrefix("-A "), !isOurs(words[1]), words.dropLast().last == "-j",
        isOurs(words.last)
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
