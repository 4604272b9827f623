// The cost of an event does not grow with the number of earlier ones. It is measured in bytes that
// the replica's thread allocates: a busy machine does not change them, and they show at once if a
// shared state is copied.

import Allocations
import Basics
import Membership
import Replication
import TestSupport
import Testing

@Suite("The cost of an event does not grow with the log")
struct GrowthTests {
  /// A single voter, with a reader that also holds its state.
  private final class SingleVoter {
    let bench = TestBench()
    private var drawn: UInt64 = 0
    private var shown: Cluster?
    /// The numbers of the current workers.
    var workers: ClosedRange<UInt64>?

    private func digest(_ number: UInt64) -> Digest {
      Digest(words: [number &* 0x9e37_79b9_7f4a_7c15, number, 1, 1])
    }

    func invite() -> Command {
      drawn += 1
      return .issueToken(
        TokenIssued(
          id: TokenID(drawn << 8), secrets: [.init(hash: digest(drawn), roles: [.worker])], uses: 1,
          expires: nil))
    }

    func join() -> Command {
      drawn += 1
      var record = TestBench.record(9, .worker)
      record.id = NodeID(drawn << 8)
      record.name = "w\(drawn)"
      record.key = digest(drawn)
      record.endpoints.cluster = Address(
        host: .ipv4(0x0a00_0000 | UInt32(drawn)), port: 25_000)!  // a port
      return .join(.init(node: record, secret: bench.secret))
    }

    func leave(_ number: UInt64) -> Command { .leave(NodeID(number << 8)) }

    func remove(_ number: UInt64) -> Command {
      .removeNode(.init(target: "w\(number)", force: false))
    }

    var last: UInt64 { drawn }

    /// Carries out many commands in batches, and lets other tests run in between.
    func fill(_ commands: [Command]) async {
      for start in stride(from: 0, to: commands.count, by: 256) {
        _ = bench.askAtOnce(0, Array(commands[start..<min(start + 256, commands.count)]))
        bench.settle()
        await Task.yield()
      }
    }

    /// Returns the bytes allocated for one command, from request to answer. The median leaves out
    /// the cases in which an array grows.
    func cost(_ command: () -> Command) -> UInt64 {
      let costs = (0..<25).map { _ in
        let command = command()
        shown = bench.replicas[0].cluster
        let before = allocated_bytes()
        let caller = bench.ask(0, command)
        bench.settle()
        let bytes = allocated_bytes() - before
        #expect(bench.isCommitted(caller), "\(String(describing: bench.answers[caller]))")
        return bytes
      }
      return costs.sorted()[12]
    }
  }

  @Test("An invitation costs as much after many thousands as after 100")
  func invitations() async {
    let node = SingleVoter()
    await node.fill((0..<100).map { _ in node.invite() })
    let few = node.cost(node.invite)
    let count = Search.size(short: 10_000, full: 100_000)
    await node.fill((0..<count).map { _ in node.invite() })
    let many = node.cost(node.invite)
    #expect(few > 1000, "something is counted")
    #expect(many < 2 * few, "\(few) bytes after 100 events, \(many) after \(count)")
  }

  @Test("A checkpoint with ten times as many long records costs about ten times as much")
  func checkpoints() {
    let time = Timestamp(milliseconds: 0)
    let costs = [200, 2000].map { (count: UInt64) in
      let tokens = (0..<count).map {
        Token(
          issued: TokenIssued(id: TokenID($0), secrets: [], uses: 1, expires: nil), index: $0,
          time: time, actor: String(repeating: "a", count: 200))
      }
      let cluster = Cluster(id: ClusterID(1), incarnation: 1, formed: time, tokens: tokens)
      let before = allocated_bytes()
      _ = cluster.packed()
      return allocated_bytes() - before
    }
    #expect(costs[1] < 20 * costs[0], "\(costs) bytes")
  }

  @Test("Joins and departures cost as much after 10,000 departures as after 10")
  func departures() async {
    let node = SingleVoter()
    var costs: [[UInt64]] = []
    for count in [10, 10_000] {
      await node.fill((0..<count).map { _ in node.join() })
      await node.fill((0..<UInt64(count)).map { node.leave(node.last - $0) })
      let join = node.cost(node.join)
      var number = node.last + 1
      func next() -> UInt64 {
        number -= 1
        return number
      }
      let leave = node.cost { node.leave(next()) }
      number = node.last + 1
      costs.append([join, leave, node.cost { node.remove(next()) }])
    }
    for (what, (few, many)) in zip(["join", "leave", "remove"], zip(costs[0], costs[1])) {
      #expect(many < 2 * few, "\(what): \(few) bytes after 10 departures, \(many) after 10,000")
    }
  }
}
