/// A release of muster, with the files from which nodes install it.
package struct MusterRelease: Hashable, Codable, Sendable {
  /// The first release whose nodes install another one.
  package static let firstInstaller: String = "0.8.0"

  /// Like `0.9.0`.
  package var version: String
  package var packages: [MusterPackage]

  package init(version: String, packages: [MusterPackage]) {
    self.version = version
    self.packages = packages
  }

  /// Returns the three numbers of a version like `0.9.0`; nil for any other text.
  package static func numbers(of version: String) -> [UInt]? {
    let parts = version.split(separator: ".", omittingEmptySubsequences: false)
    let numbers = parts.compactMap { $0.allSatisfy(\.isNumber) ? UInt($0) : nil }
    return parts.count == 3 && numbers.count == 3 ? numbers : nil
  }

  /// Returns whether a version is later than another, and skips no release on the way.
  package static func isNext(_ version: String, after earlier: String) -> Bool {
    guard let new = numbers(of: version), let old = numbers(of: earlier),
      old.lexicographicallyPrecedes(new)
    else { return false }
    return new[0] == old[0] ? new[1] - old[1] <= 1 : new[0] - old[0] == 1 && new[1] == 0
  }

  /// Returns the latest of some versions that a node can take in one step; nil if none is later.
  /// If each later one skips a release, it returns the first, which an upgrade then refuses.
  package static func next(after earlier: String, among versions: [String]) -> String? {
    let later = versions.filter { numbers(of: $0) != nil && NodeVersion(earlier).precedes($0) }
    let ordered = later.sorted { NodeVersion($0).precedes($1) }
    guard let first = ordered.first else { return nil }
    // A new major version follows only the last minor version before it.
    let sameMajor = ordered.filter { numbers(of: $0)?.first == numbers(of: first)?.first }
    return sameMajor.last(where: { isNext($0, after: earlier) }) ?? first
  }
}

/// The file of a release for one kind of machine.
package struct MusterPackage: Hashable, Sendable, CustomStringConvertible {
  /// How muster is installed on a machine.
  package enum Format: String, Sendable {
    case deb, tar

    /// Returns the name under which a release publishes such a file.
    package func fileName(version: String, architecture: String) -> String {
      switch self {
      case .deb: "muster_\(version)_\(architecture).deb"
      case .tar: "muster-\(version)-linux-\(architecture).tar.gz"
      }
    }
  }

  package let format: Format
  package let file: Tarball

  package init(_ format: Format, file: Tarball) {
    self.format = format
    self.file = file
  }

  /// Parses `FORMAT DIGEST SIZE ARCHITECTURE`.
  package init?(_ text: String) {
    let word = text.prefix { $0 != " " }
    guard let format = Format(rawValue: String(word)),
      let file = Tarball(String(text[word.endIndex...]))
    else { return nil }
    self.init(format, file: file)
  }

  package var description: String { "\(format.rawValue) \(file)" }
}

extension MusterPackage: Codable {
  package init(from decoder: any Decoder) throws {
    let container = try decoder.singleValueContainer()
    guard let package = MusterPackage(try container.decode(String.self)) else {
      throw DecodingError.dataCorruptedError(in: container, debugDescription: "it is no package")
    }
    self = package
  }

  package func encode(to encoder: any Encoder) throws {
    var container = encoder.singleValueContainer()
    try container.encode(description)
  }
}

extension Cluster {
  /// The members that run muster. MicroK8s's workers do not.
  package var agents: [Member] { nodes.filter { $0.isActive && !$0.record.hasNoNodeKey } }

  /// Returns the members that run an earlier release of muster.
  package func agents(before release: String) -> [Member] {
    agents.filter { $0.record.reported.precedes(release) }
  }

  /// Returns whether each node that runs muster has that release of it, or a later one.
  package func isUpgraded(to release: String) -> Bool { agents(before: release).isEmpty }
}

extension KubernetesSetup {
  /// Returns whether the cluster has programs that a release has not compared with its pins yet.
  package func lacksPins(of release: String) -> Bool {
    programs != nil && NodeVersion(self[\.pins] ?? "").precedes(release)
  }

  /// Returns whether defaults or pinned programs are still to follow the upgrade to a release.
  package func lacksSequel(of release: String) -> Bool {
    !missingDefaults.isEmpty || lacksPins(of: release)
  }
}
