import Membership
import Raft
import Testing

@Suite struct FaultToleranceTests {
  /// The quorum by brute force, with voters as bit masks.
  struct BruteForceQuorum {
    let halves: [Int]

    func held(_ healthy: Int) -> Bool {
      halves.allSatisfy { ($0 & healthy).nonzeroBitCount * 2 > $0.nonzeroBitCount }
    }

    /// Returns the greatest k such that the quorum survives the loss of any k healthy voters.
    func canLose(_ healthy: Int) -> Int {
      let voters = halves.reduce(0, |) & healthy
      var fatal = voters.nonzeroBitCount + 1
      var failing = voters
      while true {
        if !held(healthy & ~failing) { fatal = min(fatal, failing.nonzeroBitCount) }
        if failing == 0 { break }
        failing = (failing - 1) & voters
      }
      return max(0, fatal - 1)
    }
  }

  private func ids(_ mask: Int) -> [NodeID] {
    (0..<7).filter { mask >> $0 & 1 == 1 }.map { NodeID(UInt64($0 + 1)) }
  }

  @Test("Fault tolerance matches brute force, joint or not", arguments: 1...7)
  func bruteForce(count: Int) {
    let voters = (1 << count) - 1
    for outgoing in 0..<128 {
      let brute = BruteForceQuorum(halves: outgoing == 0 ? [voters] : [voters, outgoing])
      for healthy in 0..<128 {
        let tolerance = FaultTolerance(
          voters: ids(voters), outgoing: ids(outgoing), healthy: Set(ids(healthy)))
        let critical = (0..<7).reduce(0) { mask, bit in
          let one = 1 << bit & healthy
          let costs = one != 0 && brute.held(healthy) && !brute.held(healthy & ~one)
          return costs ? mask | one : mask
        }
        guard
          tolerance.hasQuorum == brute.held(healthy),
          tolerance.canLose == brute.canLose(healthy), tolerance.critical == ids(critical)
        else {
          Issue.record("voters \(voters), outgoing \(outgoing), healthy \(healthy): \(tolerance)")
          return
        }
      }
    }
  }

  @Test("The quorum survives the loss of a failure domain if it holds without its voters")
  func domains() {
    var random = SplitMix64(seed: 2)
    for _ in 0..<3000 {
      let voters = Int.random(in: 1..<128, using: &random)
      let outgoing = Bool.random(using: &random) ? 0 : Int.random(in: 1..<128, using: &random)
      let healthy =
        Int.random(in: 0..<128, using: &random) | Int.random(in: 0..<128, using: &random)
      let domain = (0..<7).map { _ in Int.random(in: 0..<3, using: &random) }
      let brute = BruteForceQuorum(halves: outgoing == 0 ? [voters] : [voters, outgoing])
      let tolerance = FaultTolerance(
        voters: ids(voters), outgoing: ids(outgoing), healthy: Set(ids(healthy)))
      let fatal = (0..<3).filter { zone in
        brute.held(healthy)
          && !brute.held(healthy & ~(0..<7).reduce(0) { domain[$1] == zone ? $0 | 1 << $1 : $0 })
      }
      #expect(
        tolerance.fatalDomains { "\(domain[Int($0.rawValue) - 1])" } == fatal.map(String.init))
    }
  }

  @Test("Without voters there is no quorum")
  func nobody() {
    let tolerance = FaultTolerance(voters: [], healthy: [NodeID(1)])
    #expect(!tolerance.hasQuorum)
    #expect(tolerance.canLose == 0)
    #expect(tolerance.critical == [])
  }
}
