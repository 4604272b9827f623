// The simulator's command line: many seeds, or one with its trace. Only this file reads a real
// clock.

import Glibc
import Simulator

func usage(_ problem: String?) -> Never {
  if let problem { print("muster-sim: \(problem)") }
  print(
    """
    usage: muster-sim --seeds A..B     runs seeds A to B (default: 1..100)
           muster-sim --seeds A..      runs seeds from A on until it is stopped
           muster-sim --seed N --trace runs one seed and prints its trace
           muster-sim --scenarios      lists the scripted scenarios
           muster-sim --scenario NAME  runs one scenario and prints its trace
           muster-sim --core NODES BATCH PROPOSALS  measures the consensus core alone
    Each seed simulates one cluster: faults and requests for some time, then recovery.
      --seconds S, --millis MS  simulated time of faults and requests (default: 30 s)
      --minutes M               starts no further seed after M minutes of real time
      --objects                 runs each node's datastore too, with clients and faulty files.
                                Then tests in a second world that the owner hears of long faults
      --owner                   runs only that second world
      --idle-days D             runs it for D days without a fault: no message may come
      --failover                runs the rules for dead machines and floating addresses instead
      --volumes                 runs backups, moves and restores instead; try --seconds 7200
      --violent                 simulates clusters in which leaders fail all the time
      --without A,B             turns off features and kinds of faults
      --absence P               P percent of the recoveries start without a minority of the voters
      --nodes N, --workers N    the numbers of nodes that the clients try to reach
      --requests N              the largest number of requests
      --plant NAME              adds a known bug, to test that it is found
      --shrink                  looks for the smallest run that fails as a failing seed does
      --digests                 prints a digest of each run instead of the summary, which depends
                                on the machine
    Exits with 0 if all invariants held, 1 if one was violated, 2 if the arguments are wrong.
    """)
  exit(problem == nil ? 0 : 2)
}

func seconds(since start: ContinuousClock.Instant) -> Double {
  let (whole, rest) = (ContinuousClock.now - start).components
  return Double(whole) + Double(rest) / 1e18
}

let words = Array(CommandLine.arguments.dropFirst())
if let code = runScenarios(words) { exit(code) }
if runCoreBenchmark(words[...]) { exit(0) }
let arguments = Arguments(words)
let start = ContinuousClock.now
var total = Statistics()
var ownerTotal = Statistics()
var failures = 0
var volumeCounts: [String: Int] = [:]
var seed = arguments.first
while arguments.end.map({ seed < $0 }) ?? (seed < .max) {
  if let budget = arguments.budget, seconds(since: start) > budget { break }
  if arguments.playsFailover {
    let violations = FailoverWorld.AddressKind.allCases.compactMap { kind in
      let world = FailoverWorld(seed: seed, duration: arguments.duration, addressKind: kind)
      return world.violation.map { "seed \(seed), with the address of the kind \(kind): \($0)" }
    }
    if !violations.isEmpty { failures += 1 }
    for violation in violations { print(violation) }
    seed += 1
    continue
  }
  if arguments.playsVolumes {
    let bug = arguments.volumeBug
    let violations = (bug.map { [$0.needsDeaths] } ?? [false, true]).compactMap {
      hasDeaths -> String? in
      let world = VolumeWorld(
        seed: seed, duration: arguments.duration, hasDeaths: hasDeaths, bug: bug)
      volumeCounts.merge(world.counts.filter { !$0.key.hasPrefix("saved ") }, uniquingKeysWith: +)
      return world.violation.map { "seed \(seed)\(hasDeaths ? ", with deaths" : ""): \($0)" }
    }
    if !violations.isEmpty { failures += 1 }
    for violation in violations { print(violation) }
    seed += 1
    continue
  }
  var hasFailed = false
  defer {
    if hasFailed { failures += 1 }
    fflush(nil)
    seed += 1
  }
  if arguments.playsOwner || arguments.hasObjects {
    let trial = OwnerTrial(
      seed: seed, plan: arguments.faultPlan(seed), bug: arguments.alarmBug,
      trace: arguments.trace ? { print($0) } : nil)
    ownerTotal.add(trial.world.statistics)
    if let violation = trial.world.violation {
      hasFailed = true
      let shape = arguments.idleDays.map { "--idle-days \($0)" } ?? "--owner"
      let plant = arguments.alarmBug.map { " --plant \($0)" } ?? ""
      print("seed \(seed): \(violation)\n  replay: muster-sim --seed \(seed) \(shape)\(plant)")
    }
    if arguments.playsOwner { continue }
  }
  let options = arguments.options(seed)
  let world = World.run(options, trace: arguments.trace ? { print($0) } : nil)
  total.add(world.statistics)
  if arguments.digests { print("\(seed) \(String(world.fingerprint, radix: 16))") }
  if let violation = world.violation {
    hasFailed = true
    print("seed \(seed): failed after \(world.now / millisecond) ms: \(violation)")
    let drawn = arguments.seededOptions(seed)
    print("  replay: \(options.command(from: drawn, shape: arguments.shape))")
    if arguments.shrinks {
      var shrinker = Shrinker(options, violation)
      shrinker.shrink()
      print("  smallest failing run of \(shrinker.attempts): \(shrinker.violation)")
      print("  replay: \(shrinker.options.command(from: drawn, shape: arguments.shape))")
    }
  }
  // An endless run prints its progress.
  if arguments.end == nil, total.seeds % 100 == 0 {
    print(total.summary(wall: seconds(since: start)))
  }
}
if arguments.playsFailover || arguments.playsVolumes {
  for (name, count) in volumeCounts.sorted(by: <) { print("\(name): \(count)") }
  print("\(seed - arguments.first) seeds")
} else if !arguments.digests {
  if ownerTotal.seeds > 0 { print(ownerTotal.ownerSummary) }
  if !arguments.playsOwner { print(total.summary(wall: seconds(since: start))) }
}
if failures > 0 { print("\(failures) seeds failed") }
exit(failures == 0 ? 0 : 1)
