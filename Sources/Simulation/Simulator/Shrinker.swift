// Reduces a failing world to the smallest one that fails in the same way.

/// Removes what a failure does not need: features first, then nodes, requests and time. Each
/// attempt is a whole run, and counts only if it breaks the same invariant.
package struct Shrinker {
  /// The smallest failing world so far.
  package private(set) var options: WorldOptions
  /// How it fails.
  package private(set) var violation: Violation
  /// The features removed so far, in order.
  package private(set) var removed: [Feature] = []
  /// The number of worlds run.
  package private(set) var attempts = 0
  private let limit: Int

  /// - Parameters:
  ///   - options: The options of a failing world.
  ///   - violation: How it fails.
  ///   - limit: The maximum number of worlds to run.
  package init(_ options: WorldOptions, _ violation: Violation, limit: Int = 200) {
    self.options = options
    self.violation = violation
    self.limit = limit
  }

  /// Shrinks until nothing more can be removed, or the limit is reached.
  package mutating func shrink() {
    var again = true
    while again, attempts < limit {
      again = removeFeatures()
      again = lower(\.controlPlane, to: 1) || again
      again = lower(\.workers, to: 0) || again
      again = lower(\.requestLimit, to: 0) || again
      again = shorten() || again
    }
  }

  private mutating func fails(_ smaller: WorldOptions) -> Bool {
    guard attempts < limit else { return false }
    attempts += 1
    let world = World.run(smaller)
    guard let found = world.violation, found.invariant == violation.invariant else { return false }
    options = smaller
    violation = found
    // The next run needs no more requests and time than this one used.
    options.requestLimit = min(options.requestLimit, world.operations.count)
    options.duration = min(options.duration, world.now + millisecond)
    return true
  }

  private mutating func removeFeatures() -> Bool {
    var changed = false
    for feature in Feature.allCases where options.has(feature) {
      var smaller = options
      smaller.remove(feature)
      if fails(smaller) {
        removed.append(feature)
        changed = true
      }
    }
    return changed
  }

  /// Lowers a number, in steps that shrink from half of the distance to one.
  private mutating func lower(_ path: WritableKeyPath<WorldOptions, Int>, to least: Int) -> Bool {
    var changed = false
    var step = max(1, (min(options[keyPath: path], 1_000) - least) / 2)
    while options[keyPath: path] > least, attempts < limit {
      var smaller = options
      smaller[keyPath: path] = max(least, min(options[keyPath: path], 1_000) - step)
      if fails(smaller) {
        changed = true
      } else if step == 1 {
        break
      } else {
        step /= 2
      }
    }
    return changed
  }

  private mutating func shorten() -> Bool {
    var changed = false
    for part: UInt64 in [2, 4, 8] {
      var smaller = options
      smaller.duration -= options.duration / part / millisecond * millisecond
      if smaller.duration > 0, smaller.duration < options.duration, fails(smaller) {
        changed = true
      }
    }
    return changed
  }
}

extension WorldOptions {
  /// Returns the command line that runs this world.
  /// - Parameter drawn: The options that the same seed and `shape` give.
  package func command(from drawn: WorldOptions, shape: String?) -> String {
    var words = ["muster-sim --seed \(seed)"]
    if let shape { words.append(shape) }
    if hasObjects { words.append("--objects") }
    if let datastoreBug { words.append("--plant \(datastoreBug.rawValue)") }
    if let plantedBug { words.append("--plant \(plantedBug.rawValue)") }
    words.append("--millis \((duration + millisecond - 1) / millisecond)")
    let gone = Feature.allCases.filter { drawn.has($0) && !has($0) }
    if !gone.isEmpty { words.append("--without \(gone.map(\.name).joined(separator: ","))") }
    if controlPlane != drawn.controlPlane { words.append("--nodes \(controlPlane)") }
    if workers != drawn.workers { words.append("--workers \(workers)") }
    if requestLimit != drawn.requestLimit { words.append("--requests \(requestLimit)") }
    return words.joined(separator: " ") + " --trace"
  }
}
