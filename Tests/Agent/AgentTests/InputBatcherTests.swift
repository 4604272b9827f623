import Basics
import Membership
import Replication
import Testing

@testable import Agent
@testable import Raft

@Suite("Batches for the log's writer")
struct InputBatcherTests {
  /// Returns a follower's job that answers an append, with or without a new entry.
  private func job(_ index: Index, isNew: Bool = false, rejected: Bool = false) -> AppendJob {
    let response = Message.AppendResponse(index: index, rejected: rejected)
    return AppendJob(
      entries: isNew ? [Entry(index: index, term: 1, payload: [])] : [], mustSync: isNew,
      released: [Message(from: 2, to: 1, term: 1, .appendResponse(response))],
      ack: AppendAck(
        term: 1, lastIndex: 0, lastTerm: 0, snapshotIndex: 0, toSelf: [], positions: []))
  }

  @Test("Only a repeated acknowledgement waits for the next write, and 5 ms at most")
  func acknowledgements() {
    var batcher = InputBatcher()
    let jobs = [job(6), job(7, isNew: true), job(6), job(7, rejected: true), job(7)]
    let waits = jobs.map { batcher.willSubmit($0, at: .zero) }
    #expect(waits == [false, false, false, false, true])
    #expect(batcher.deadline == Instant(nanoseconds: 5_000_000))
  }

  @Test("A withdrawal does not overtake a request that waits for a write")
  func withdrawal() {
    var batcher = InputBatcher()
    let request = Request(id: CommandID(high: 1, low: 1), command: .leave(NodeID(2)), actor: "n2")
    _ = batcher.willSubmit(job(7, isNew: true), at: .zero)
    let early = batcher.take(
      [.request(1, request, deadline: .distantFuture), .withdraw(request.id)],
      at: Instant(nanoseconds: 1))
    let late = batcher.take([], at: Instant(nanoseconds: 5_000_000))
    #expect(early.isEmpty && late.count == 2)
  }
}
