import Simulator

/// The parsed command line.
struct Arguments {
  /// One past the last seed; nil to continue until stopped.
  var end: UInt64?
  var first: UInt64 = 1
  /// The simulated time of faults and requests, in nanoseconds.
  var duration = 30 * second
  /// The real time after which no further seed starts, in seconds.
  var budget: Double?
  var trace = false
  var digests = false
  var shrinks = false
  var shape: String?
  var plant: PlantedBug?
  var datastoreBug: DatastoreBug?
  var volumeBug: VolumeWorld.Bug?
  var alarmBug: AlarmBug?
  var hasObjects = false
  /// Whether only the `OwnerTrial` runs, and for how many days without a fault.
  var playsOwner = false
  var idleDays: UInt64?
  var playsFailover = false
  var playsVolumes = false
  var without: [Feature] = []
  /// The percentage of runs whose recovery phase starts without a minority of the voters.
  var absence: UInt64?
  var nodes: Int?
  var workers: Int?
  var requests: Int?

  init(_ words: [String]) {
    end = first + 100
    var words = words[...]
    while let word = words.popFirst() { parse(word, &words) }
  }

  private mutating func parse(_ word: String, _ words: inout ArraySlice<String>) {
    func value() -> String { words.popFirst() ?? "" }
    func number(_ range: ClosedRange<UInt64>) -> UInt64 {
      guard let number = UInt64(value()), range.contains(number) else {
        usage("\(word) needs a number from \(range.lowerBound) to \(range.upperBound)")
      }
      return number
    }
    switch word {
    case "--help", "-h": usage(nil)
    case "--trace": trace = true
    case "--digests": digests = true
    case "--shrink": shrinks = true
    case "--objects": hasObjects = true
    case "--owner": playsOwner = true
    case "--idle-days": (playsOwner, idleDays) = (true, number(1...100))
    case "--failover": playsFailover = true
    case "--volumes": playsVolumes = true
    case "--violent": shape = word
    case "--seed":
      first = number(0...(.max - 1))
      end = first + 1
    case "--seeds": parseSeeds(value())
    case "--seconds": duration = number(1...100_000) * second
    case "--millis": duration = number(1...100_000_000) * millisecond
    case "--minutes": budget = Double(number(1...100_000)) * 60
    case "--absence": absence = number(0...100)
    case "--nodes": nodes = Int(number(1...32))
    case "--workers": workers = Int(number(0...1_000))
    case "--requests": requests = Int(number(0...1_000_000))
    case "--without": without += features(value())
    case "--plant":
      let name = value()
      plant = PlantedBug(rawValue: name)
      datastoreBug = DatastoreBug(rawValue: name)
      volumeBug = VolumeWorld.Bug(rawValue: name)
      alarmBug = AlarmBug(rawValue: name)
      if alarmBug != nil {
        playsOwner = true
      } else if plant == nil, datastoreBug == nil, volumeBug == nil {
        var names = PlantedBug.allCases.map(\.rawValue) + DatastoreBug.allCases.map(\.rawValue)
        names += AlarmBug.allCases.map(\.rawValue)
        names += VolumeWorld.Bug.allCases.map { "\($0.rawValue) (with --volumes)" }
        usage("--plant needs one of \(names.joined(separator: ", "))")
      }
    default: usage("unknown argument \(word)")
    }
  }

  /// Parses "A..B", which includes both, or "A..", which never ends.
  private mutating func parseSeeds(_ text: String) {
    let ends = text.split(separator: ".").map { UInt64($0) }
    guard text.contains(".."), let low = ends.first, let low, low < .max else {
      usage("--seeds needs A..B or A..")
    }
    first = low
    end = nil
    guard ends.count > 1 else { return }
    guard ends.count == 2, let high = ends[1], high >= low, high < .max else {
      usage("--seeds needs A..B or A..")
    }
    end = high + 1
  }

  private func features(_ names: String) -> [Feature] {
    names.split(separator: ",").map { name in
      guard let feature = Feature.allCases.first(where: { $0.name == name }) else {
        usage("--without needs some of \(Feature.allCases.map(\.name).joined(separator: ", "))")
      }
      return feature
    }
  }

  /// Returns the options that the seed alone determines.
  func seededOptions(_ seed: UInt64) -> WorldOptions {
    var options =
      shape == nil
      ? WorldOptions.drawn(seed: seed, duration: duration)
      : WorldOptions.violent(seed: seed, duration: duration)
    options.plantedBug = plant
    options.hasObjects = hasObjects || datastoreBug != nil
    options.datastoreBug = datastoreBug
    if let absence { options.absenceShare = absence }
    return options
  }

  /// Returns what happens in the seed's `OwnerTrial`.
  func faultPlan(_ seed: UInt64) -> FaultPlan {
    guard let idleDays else { return FaultPlan(seed: seed) }
    var plan = FaultPlan(servers: nodes ?? 3, [])
    plan.length = idleDays * 86_400
    return plan
  }

  /// Returns the seed's options with the changes from the command line.
  func options(_ seed: UInt64) -> WorldOptions {
    var options = seededOptions(seed)
    for feature in without { options.remove(feature) }
    if let nodes { options.controlPlane = nodes }
    if let workers { options.workers = workers }
    if let requests { options.requestLimit = requests }
    return options
  }
}
