package import Basics

/// The programs of a release of Kubernetes and their companions, each with its SHA-256.
package struct ProgramSet: Hashable, Sendable, CustomStringConvertible {
  package let release: KubernetesRelease
  /// As Go names it, like `amd64`.
  package let architecture: String
  /// The mirror or directory that they came from; empty for the projects' own servers.
  package let source: String
  package let digests: [String: Digest]

  /// No set has other names, so none leads out of a directory.
  package static let names: [String] =
    Component.allCases.map(\.rawValue) + ["kubectl"] + runtimeTools + networkPlugins
  /// What containerd needs.
  package static let runtimeTools: [String] = ["containerd-shim-runc-v2", "ctr", "runc"]
  package static let networkPlugins: [String] = ["ptp", "host-local", "portmap", "loopback"]

  /// Returns the programs that a node needs in a role. A worker gets kubectl at its first use.
  package func names(for role: NodeRole) -> Set<String> {
    let unused = Set(Component.all(for: .controlPlane)).subtracting(Component.all(for: role))
    let all = Set(digests.keys)
    return role == .worker ? all.subtracting(unused.map(\.rawValue) + ["kubectl"]) : all
  }

  package init(
    _ release: KubernetesRelease, for architecture: String, from source: String,
    digests: [String: Digest]
  ) {
    self.release = release
    self.architecture = architecture
    self.source = source
    self.digests = digests
  }

  /// Parses `RELEASE ARCHITECTURE NAME=DIGEST ... from SOURCE`.
  package init?(_ text: String) {
    let end = text.firstRange(of: " from ")
    let words = text[..<(end?.lowerBound ?? text.endIndex)].split(separator: " ")
    guard words.count > 2, let release = KubernetesRelease(words[0]),
      words[1].allSatisfy({ $0.isASCII && ($0.isLowercase || $0.isNumber) })
    else { return nil }
    var digests: [String: Digest] = [:]
    for parts in words.dropFirst(2).map({ $0.split(separator: "=").map(String.init) }) {
      guard parts.count == 2, Self.names.contains(parts[0]), let digest = Digest(parts[1]) else {
        return nil
      }
      digests[parts[0]] = digest
    }
    self.init(
      release, for: String(words[1]), from: end.map { String(text[$0.upperBound...]) } ?? "",
      digests: digests)
  }

  package var description: String {
    "\(release) \(architecture)"
      + digests.sorted { $0.key < $1.key }.map { " \($0)=\($1)" }.joined()
      + (source.isEmpty ? "" : " from \(source)")
  }

  /// Like `1.34.3-5f0c19ab`. Sets with other programs have other names.
  package var name: String {
    let sum = digests.sorted { $0.key < $1.key }.reduce(UInt64(0)) { $0 &* 31 &+ $1.value.words[0] }
    return "\(release)-\(hex(sum).suffix(8))"
  }

  /// For people, without the digests.
  package var summary: String { "\(name) (\(digests.count) binaries for \(architecture))" }
}

extension RolloutPlan {
  /// The programs that the nodes fetch for an upgrade; nil if each has them in `directory`.
  package var programs: ProgramSet? {
    changes.first { $0.key == SettingKey.programs }?.value.flatMap(ProgramSet.init)
  }
}

extension Setting {
  /// The value, without the digests of programs and archives.
  package var summary: String {
    if let archive = Tarball(self) { return archive.summary }
    return (key == SettingKey.programs ? value.flatMap(ProgramSet.init)?.summary : nil) ?? value
      ?? ""
  }
}
