// Which releases the upgrade tests play. `UPGRADE_FROM=VERSION` chooses one; the default is all.
//
// The scenarios that fit only some releases are the cases of one test. Separate tests would be
// reported as skipped in the runs for the other releases.

import Foundation
import Testing

extension ProgramInTrouble.UpgradeTests {
  /// A scenario with one release.
  struct UpgradeCase: Sendable, CustomTestStringConvertible {
    var name: String
    var release: InstalledVersion
    var play: @Sendable (InstalledVersion) async throws -> Void

    var testDescription: String { "\(name), with \(release.rawValue)" }
  }

  static let chosenReleases = InstalledVersion.releases.filter {
    [nil, $0.rawValue].contains(ProcessInfo.processInfo.environment["UPGRADE_FROM"])
  }

  private static var cases: [UpgradeCase] {
    let tests = Self()
    var all: [UpgradeCase] = []
    func add(
      _ name: String, _ releases: [InstalledVersion],
      _ play: @escaping @Sendable (InstalledVersion) async throws -> Void
    ) {
      for release in releases where chosenReleases.contains(release) {
        all.append(UpgradeCase(name: name, release: release, play: play))
      }
    }
    add("settings", InstalledVersion.releasesWithSettings) { try await tests.settings(release: $0) }
    add("noRefusals", InstalledVersion.releasesWithDatastore) {
      try await tests.noRefusals(release: $0)
    }
    for isKilled in [false, true] {
      add("objects(isKilled: \(isKilled))", InstalledVersion.releasesWithDatastore) {
        try await tests.objects(release: $0, isKilled: isKilled)
      }
      add("downgrade(isKilled: \(isKilled))", [.firstRelease]) { _ in
        try await tests.downgrade(isKilled: isKilled)
      }
    }
    add("kubernetes", [.secondRelease]) { _ in try await tests.kubernetes() }
    add("recovery", [.firstRelease]) { _ in try await tests.recovery() }
    add("refusals", [.firstRelease]) { _ in try await tests.refusals() }
    add("tooLate", [.firstRelease]) { _ in try await tests.tooLate() }
    return all
  }

  @Test("What the manual says about particular releases holds", arguments: cases)
  func scenario(_ scenario: UpgradeCase) async throws {
    try await scenario.play(scenario.release)
  }

  @Test("UPGRADE_FROM names a recorded release")
  func choice() {
    let known = Program.ReleaseTests.releases
    #expect(!Self.chosenReleases.isEmpty, "UPGRADE_FROM must be one of \(known)")
  }
}
