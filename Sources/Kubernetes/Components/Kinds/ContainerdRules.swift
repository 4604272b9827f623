import Basics
package import Membership
import NodeKit
import Platform

/// muster's own containerd runs only from programs that muster has fetched. It needs no API server.
final class ContainerdRules: ComponentRules {
  override func isEnabled(on supervisor: isolated Supervisor) -> Bool {
    supervisor.node.hasManagedPrograms
  }

  override func mayStart(_ state: ComponentState, on supervisor: isolated Supervisor) async -> Bool
  {
    true
  }

  override func willPlan(_ state: ComponentState, on supervisor: isolated Supervisor) async throws {
    try requireFittingDropIns(on: supervisor)
  }

  /// The process that runs goes on while a drop-in is refused.
  private func requireFittingDropIns(on supervisor: isolated Supervisor) throws {
    let directory = supervisor.node.directory
    let places = try RuntimePlaces.ofDropIns(in: directory)
    // A containerd that has come up without this record has its containers at those places.
    let hasRun = supervisor.records.provenFlags[.containerd] != nil
    let known = supervisor.records.dropInPlaces ?? (hasRun ? places : [:])
    supervisor.records.dropInPlaces = known
    guard let why = RuntimePlaces.refusal(toChange: known, to: places) else { return }
    throw ComponentProblem(
      text: "\(RuntimePlaces.dropIns(in: directory)): \(why)",
      fix: "correct the file, then: muster kubernetes restart containerd")
  }

  /// Lets containerd return to muster's directories. Call it only while the node has no pods.
  func forgetRemovedPlaces(on supervisor: isolated Supervisor) {
    let directory = supervisor.node.directory
    // The next plan reports a file that cannot be read.
    if let flags = try? directory.ownFlags(of: .containerd) {
      for name in RuntimePlaces.names where !flags.has(name) {
        supervisor.records.provenFlags[.containerd]?.remove(name)
      }
    }
    if let places = try? RuntimePlaces.ofDropIns(in: directory) {
      for name in RuntimePlaces.names where !places.has(name) {
        supervisor.records.dropInPlaces?.remove(name)
      }
    }
  }

  override func willStart(on supervisor: isolated Supervisor) throws {
    try supervisor.launcher.claimRuntime()
  }

  override func isReadyWithoutPage(on supervisor: isolated Supervisor) -> Bool {
    supervisor.probe.hasRuntime(at: OwnRuntime.socket)
  }

  func trouble(on supervisor: isolated Supervisor) -> String? {
    supervisor.runs(.containerd) ? supervisor.probe.kernelObstacle : nil
  }

  /// Returns the directory of its program; nil if the node uses the machine's runtime.
  func runtimeDirectory(on supervisor: isolated Supervisor) -> String? {
    supervisor.runs(.containerd) ? supervisor.programs[.containerd]?.path : nil
  }

  /// Refuses registries and archives on a node that uses the machine's runtime.
  func requirePossible(_ changes: [String: String], on supervisor: isolated Supervisor) throws {
    let keys = changes.keys.filter { key in
      SettingKey.flag(key) == nil && SettingKey.components(of: key) == [.containerd]
    }
    guard let key = keys.min(), !supervisor.runs(.containerd) else { return }
    let subject = key.hasPrefix(SettingKey.registry) ? "the mirror" : escapedForDisplay(key)
    throw Failure("it uses the machine's runtime; give \(subject) to that", .refused)
  }

  /// Its turn lasts until the node has the images.
  override func confirmSettings(on supervisor: isolated Supervisor) async throws {
    try await supervisor.wait {
      supervisor.prerequisites.tarballs.applied == supervisor.wantedTarballs ?? [:]
    }
    if let problem = supervisor.prerequisites.tarballs.problem { throw Failure(problem) }
  }
}

extension Supervisor {
  /// The archives among the settings, by their keys; nil while those are not known.
  package var wantedTarballs: [String: Tarball]? {
    awaitsSettings ? nil : Tarball.all(in: records.settings(of: .containerd))
  }

  /// Imports images into muster's own containerd; nil unless that listens.
  package var imageImporter: (any ImageImporter)? {
    guard states[.containerd]?.process != nil, let runtime = machine.ownRuntime,
      probe.hasRuntime(at: OwnRuntime.socket)
    else { return nil }
    return ImageImport(node.directory, programs: runtime)
  }
}
