package import Membership
import Platform
import Projections

/// containerd or runc in a version that is older than its pin.
package struct OutdatedProgram: Sendable, CustomStringConvertible {
  /// The first versions without a known security hole.
  private static let safeVersions: [Companion: Substring] = [.containerd: "2.3.9", .runc: "1.4.5"]

  let companion: Companion
  let version: ProgramVersion

  /// Like `runc 1.4.1`.
  package var description: String { "\(companion.rawValue) \(version)" }

  /// Whether a later version mends a security hole.
  package var hasHole: Bool {
    Self.safeVersions[companion].flatMap(ProgramVersion.init).map { version < $0 } ?? false
  }
}

extension ProgramStore {
  /// Returns the outdated programs of a set. It leaves out what the operator has chosen: by a
  /// setting, or as a directory with programs.
  package func outdated(in set: ProgramSet, of setup: KubernetesSetup) async throws
    -> [OutdatedProgram]
  {
    guard !ProgramSource.isUnpacked(set.source) else { return [] }
    var found: [OutdatedProgram] = []
    for companion in [Companion.containerd, .runc]
    where setup[SettingKey.version + companion.rawValue] == nil {
      guard let version = try await companion.version(in: path(of: set)),
        version < companion.versions[0]
      else { continue }
      found.append(OutdatedProgram(companion: companion, version: version))
    }
    return found
  }

  /// Gets a set with the same Kubernetes from the same source, and the pins in place of some
  /// programs. It throws if the source lacks one of those.
  package func fetch(_ set: ProgramSet, replacing outdated: [OutdatedProgram]) async throws
    -> ProgramSet
  {
    var source = try ProgramSource(set.source, into: self)
    source.choices = try outdated.map {
      try CompanionChoice(parsing: "\($0.companion.rawValue)=\($0.companion.versions[0])")
    }
    return try await source.fetch("\(set.release)", after: set) { _ in }
  }
}
