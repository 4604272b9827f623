// What the projects publish, and where. A mirror has the same paths, beginning with the host.

import Basics
import Membership
package import Projections

/// One published file.
package struct Download: Equatable, Sendable {
  /// Without the scheme.
  package var address: String
  /// The address of the file with its SHA-256.
  package var checksum: String
  /// The paths of the programs in an archive. Empty if the file is itself the one program.
  var members: [String] = []
  var programs: [String]

  var name: String { String(address.split(separator: "/").last ?? "") }

  /// Whether Kubernetes can begin without it. A set needs the digests of all programs at once, and
  /// those in an archive are not published. The kubelet names the release.
  var isNeededLate: Bool {
    let late = [Component.controllers, .scheduler, .proxy].map(\.rawValue) + ["kubectl"]
    return members.isEmpty && late.contains(programs[0])
  }

  /// What `muster init` takes without `--version`: the newest patch of this minor release.
  package static let defaultRelease: String = Pin.kubernetes.versions[0]
  /// What muster 0.3.0 took, and so what a mirror for it has.
  static let earlierDefault: String = Pin.kubernetes.versions[1]

  static func kubernetes(_ release: KubernetesRelease, for architecture: String) -> [Download] {
    (Component.all(for: .controlPlane).map(\.rawValue) + ["kubectl"]).map {
      let address = "dl.k8s.io/release/v\(release)/bin/linux/\(architecture)/\($0)"
      return Download(address: address, checksum: address + ".sha256", programs: [$0])
    }
  }

  static func of(_ companion: Companion, _ version: ProgramVersion, for architecture: String)
    -> Download
  {
    func hosted(_ project: String) -> String {
      "github.com/\(project)/releases/download/v\(version)/"
    }
    func archive(_ address: String, sum: String, _ directory: String, _ names: [String]) -> Download
    {
      Download(
        address: address, checksum: address + sum, members: names.map { directory + $0 },
        programs: names)
    }
    switch companion {
    case .containerd:
      return archive(
        hosted("containerd/containerd")
          + "containerd-static-\(version)-linux-\(architecture).tar.gz", sum: ".sha256sum",
        "bin/", ["containerd", "containerd-shim-runc-v2", "ctr"])
    case .runc:
      let directory = hosted("opencontainers/runc")
      return Download(
        address: directory + "runc.\(architecture)", checksum: directory + "runc.sha256sum",
        programs: ["runc"])
    case .plugins:
      return archive(
        hosted("containernetworking/plugins")
          + "cni-plugins-linux-\(architecture)-v\(version).tgz", sum: ".sha256", "./",
        ProgramSet.networkPlugins)
    case .coredns:
      return archive(
        hosted("coredns/coredns") + "coredns_\(version)_linux_\(architecture).tgz",
        sum: ".sha256", "", ["coredns"])
    }
  }

  /// Returns the files of a version; none for an image.
  package static func all(of pin: Pin, _ version: String, for architecture: String) -> [Download] {
    switch pin {
    case .kubernetes:
      let release = KubernetesRelease(version) ?? KubernetesRelease(version + ".0")
      return release.map { kubernetes($0, for: architecture) } ?? []
    case .containerd, .runc, .plugins, .coredns:
      guard let companion = Companion(rawValue: pin.rawValue),
        let number = ProgramVersion(version[...])
      else { return [] }
      return [of(companion, number, for: architecture)]
    case .helm:
      let address = "get.helm.sh/helm-v\(version)-linux-\(architecture).tar.gz"
      return [
        Download(
          address: address, checksum: address + ".sha256sum",
          members: ["linux-\(architecture)/helm"], programs: ["helm"])
      ]
    case .restic:
      let directory = "github.com/restic/restic/releases/download/v\(version)/"
      return [
        Download(
          address: directory + "restic_\(version)_linux_\(architecture).bz2",
          checksum: directory + "SHA256SUMS", programs: ["restic"])
      ]
    case .lego:
      let directory = "github.com/go-acme/lego/releases/download/v\(version)/"
      return [
        Download(
          address: directory + "lego_v\(version)_linux_\(architecture).tar.gz",
          checksum: directory + "lego_\(version)_checksums.txt", members: ["lego"],
          programs: ["lego"])
      ]
    case .traefik, .metricsServer: return []
    }
  }

  /// Finds its digest in a file that has one alone, or lines as sha256sum(1) prints them.
  func digest(in text: String) -> Digest? {
    text.split(whereSeparator: \.isNewline).lazy.compactMap { line -> Digest? in
      let words = line.split(whereSeparator: \.isWhitespace)
      let named = words.dropFirst().last?.split { $0 == "/" || $0 == "*" }.last
      return named == nil || named == name[...]
        ? words.first.flatMap { Digest($0.lowercased()) } : nil
    }.first
  }
}
