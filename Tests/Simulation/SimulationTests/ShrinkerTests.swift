import Simulator
import Testing

@Suite struct ShrinkerTests {
  @Test("A failing seed is reduced to a smaller world with the same failure, and its command line")
  func shrinks() throws {
    var options = WorldOptions.violent(seed: 1, duration: 5 * second)
    options.plantedBug = .claimsSuccess
    let drawn = options
    let violation = try #require(World.run(options).violation)
    var shrinker = Shrinker(options, violation, limit: 60)
    shrinker.shrink()
    #expect(shrinker.violation.invariant == violation.invariant)
    #expect(!shrinker.removed.isEmpty)
    #expect(shrinker.options.duration < drawn.duration)
    #expect(shrinker.options.requestLimit < drawn.requestLimit)
    #expect(World.run(shrinker.options).violation == shrinker.violation)
    let command = shrinker.options.command(from: drawn, shape: "--violent")
    #expect(command.hasPrefix("muster-sim --seed 1 --violent --plant claimsSuccess --millis "))
    for feature in shrinker.removed { #expect(command.contains(feature.name)) }
    #expect(command.contains("--requests \(shrinker.options.requestLimit)"))
  }

  @Test("Every feature has a unique name and can be removed")
  func features() {
    #expect(Set(Feature.allCases.map(\.name)).count == Feature.allCases.count)
    var options = WorldOptions.violent(seed: 3, duration: second)
    for feature in Feature.allCases {
      options.remove(feature)
      #expect(!options.has(feature))
    }
  }
}
