import Simulator
import Testing

@Suite struct VolumeWorldTests {
  @Test("Applications keep their data through faults in backups, moves and restores")
  func invariants() {
    var seen: Set<String> = []
    for seed: UInt64 in 1...8 {
      let world = VolumeWorld(seed: seed, duration: 7200 * second)
      #expect(world.violation == nil, "muster-sim --volumes --seed \(seed) --seconds 7200")
      seen.formUnion(world.counts.filter { $0.value > 0 }.keys)
    }
    #expect(
      seen.isSuperset(of: [
        "thinned", "copying to failed", "stopping to failed", "installing to arrived",
        "opted out or in", "joined or left", "made anew", "waited for days", "filled a disk",
        "moved the target", "a trial met damage", "brought the listed backup",
        "warned of the cluster's backup",
      ]))
  }

  @Test("Applications come back after deaths, with no more loss than what-if said")
  func deaths() {
    var seen: Set<String> = []
    for seed: UInt64 in 1...12 {
      let world = VolumeWorld(seed: seed, duration: 7200 * second, hasDeaths: true)
      #expect(world.violation == nil, "muster-sim --volumes --seed \(seed) --seconds 7200")
      seen.formUnion(world.counts.keys)
    }
    #expect(
      seen.isSuperset(of: [
        "restored by itself", "held a restore back", "cut off", "found unchanged",
        "returned while copying", "returned while stopping", "returned while installing",
        "took an offer back", "no node took a pod", "the target stalled", "rebooted in order",
        "gave up a machine that stayed off",
      ]))
  }

  @Test("The seeds that have failed once pass", arguments: [940_078, 940_174, 950_185] as [UInt64])
  func knownSeed(_ seed: UInt64) {
    #expect(VolumeWorld(seed: seed, duration: 900 * second).violation == nil)
  }

  @Test("Each planted bug is found", arguments: VolumeWorld.Bug.allCases)
  func plantedBug(_ bug: VolumeWorld.Bug) {
    // Few seeds make a claim just while the cluster's backup fails, or lose the newest backup of
    // the very application whose machine dies.
    let rare: [VolumeWorld.Bug: ClosedRange<UInt64>] = [
      .clusterBackupIsTrusted: 12...40, .olderBackupWillDo: 35...100,
    ]
    let seeds = rare[bug] ?? 1...20
    let first = seeds.first { seed in
      VolumeWorld(seed: seed, duration: 7200 * second, hasDeaths: bug.needsDeaths, bug: bug)
        .violation != nil
    }
    #expect(first != nil)
    if let first, first > seeds.lowerBound { print("\(bug): begin its seeds at \(first)") }
  }
}
