import Basics
import Projections
import Testing

@Suite("The rule for retries")
struct RetriesTests {
  @Test("An error lasts once it comes again after 5 s, and an inconclusive attempt ends that")
  func lasting() {
    let attempts: [(Retries.Outcome, second: Int, lasts: Bool)] = [
      (.error, 1, false), (.error, 5, false), (.error, 6, true), (.inconclusive, 7, false),
      (.error, 20, false), (.error, 25, true),
    ]
    var retries = Retries()
    for (outcome, second, lasts) in attempts {
      retries.note(outcome, at: Instant.zero + .seconds(second))
      #expect(retries.hasLastingError == lasts, "at second \(second)")
    }
    #expect(retries.since == Instant.zero + .seconds(1))
  }

  @Test("A pause doubles or follows the length of the outage, within its limits")
  func pauses() {
    var retries = Retries()
    var doubling: [Duration] = []
    var tenths: [Duration] = []
    for second in [100, 101, 120, 150, 900] {
      retries.note(.error, at: Instant.zero + .seconds(second))
      doubling.append(retries.pause(.doubling, from: .seconds(1), upTo: .seconds(10)))
      tenths.append(retries.pause(.tenthOfOutage, from: .seconds(1), upTo: .seconds(10)))
    }
    #expect(doubling.map(\.components.seconds) == [1, 2, 4, 8, 10])
    #expect(tenths.map(\.components.seconds) == [1, 1, 2, 5, 10])
  }
}
