import Basics
import Membership
import Platform

/// What a plan needs to know about its machine.
struct MachineFacts: Equatable, Sendable {
  /// The directory of muster's own containerd; nil if the node uses the machine's runtime.
  var ownRuntime: String?
  var usesSystemdCgroups = false
  /// The node's address among the pods; nil without muster's network.
  var podAddress: Host?
  /// With dual stack, the Node's address of the other family.
  var secondAddress: Host?
  /// The name servers in /etc/resolv.conf.
  var resolvers: [Host] = []
  /// The file with the servers behind systemd's resolver, if the machine has one.
  var upstreamFile: String?
  /// The resolver file that the kubelet uses, by default /etc/resolv.conf. The kubelet gives its
  /// search domains to the pods.
  var resolverFile = ResolverFile("")
  /// The search domains in which every name resolves.
  var wildcards: [String] = []

  /// The names that systemd's resolver answers with a loopback address from /etc/hosts, at which a
  /// pod would reach itself. CoreDNS asks the servers behind that resolver for them.
  var privateNames: [String] = []
  var upstream: [Host] = []
  /// The role for which the running kubelet is configured, if that is not the node's.
  var kubeletRole: NodeRole?
  /// Whether the machine has at most 2 GiB of memory.
  var isSmall = false
  /// The bytes of the disks with the kubelet's directory and with the images.
  var kubeletDiskSize = 0
  var imageDiskSize = 0

  /// Returns the content of a file; empty if there is none, or if the kernel shows it only to root.
  static func text(of path: String) throws -> String {
    try (path.hasPrefix("/proc/") ? ProcFiles.read(path) : PathReader.text(of: path)) ?? ""
  }

  /// - Parameter text: returns the content of a file; empty if there is none.
  mutating func read(text: (String) throws -> String) rethrows {
    let file = "/run/systemd/resolve/resolv.conf"
    let own = try text("/etc/resolv.conf")
    let behind = try text(file)
    resolvers = NodeDNS.servers(in: own)
    upstreamFile = behind.isEmpty ? nil : file
    resolverFile = ResolverFile(behind.isEmpty ? own : behind)
    let memory = try text("/proc/meminfo").split(separator: "\n").first {
      $0.hasPrefix("MemTotal:")
    }
    let kibibytes = memory?.split(separator: " ").dropFirst().first.flatMap { Int($0) }
    isSmall = kibibytes.map { $0 <= 2 << 20 } ?? false
    upstream = resolvers.contains(.ipv4(0x7f00_0035)) ? NodeDNS.servers(in: behind) : []
    let lines = upstream.isEmpty ? [] : try text("/etc/hosts").split(whereSeparator: \.isNewline)
    // A longer list is one of blocked sites.
    privateNames = Set(lines.prefix(100).flatMap(Self.loopbackNames).prefix(20)).sorted()
  }

  private static func loopbackNames(in line: Substring) -> [String] {
    let words = line.prefix { $0 != "#" }.split(whereSeparator: \.isWhitespace).map {
      $0.lowercased()
    }
    guard let address = words.first, address.hasPrefix("127.") || address == "::1" else {
      return []
    }
    return words.dropFirst().filter {
      NodeName.rfc1123Error($0) == nil && !["ip6-", "localhost"].contains(where: $0.hasPrefix)
    }
  }

  /// Whether pods reach none of the machine's name servers.
  var resolvesOnLoopback: Bool {
    upstreamFile == nil && !resolvers.isEmpty && resolvers.allSatisfy(\.isLoopback)
  }
}
