// Tests of how the nodes of a lost cluster recognize its successor, and how duplicate agents are
// found.

import Basics
import EventLog
import Membership
import Projections
import Testing

@testable import Agent
@testable import NodeKit
@testable import Transport

@Suite("The proof that a cluster succeeds another one")
struct SuccessionProofTests {
  private func hash(_ byte: UInt8) -> ChainHash {
    ChainHash(bytes: [UInt8](repeating: byte, count: 32))!  // 32 bytes are a hash
  }

  private var proof: SuccessionProof {
    SuccessionProof(
      source: "1", index: 9, cluster: "2", key: "3",
      hashes: [9, 8, 7, 5, 1].map { .init(index: $0, hash: hash(UInt8($0)).description) })
  }

  @Test("is accepted by a node whose log has one of its hashes, and by no other")
  func hashes() {
    for last in 1...12 as ClosedRange<UInt64> {
      #expect(proof.isProven { $0 <= last ? hash(UInt8($0)) : nil })
      #expect(!proof.isProven { $0 <= last ? hash(0) : nil })
    }
    #expect(!proof.isProven { _ in nil })
  }

  @Test("is accepted by a worker only unchanged and with the signature of a server that it knows")
  func signature() throws {
    let known = try NodeIdentity.generate()
    let other = try NodeIdentity.generate()
    let keys: Set = [try #require(Digest(bytes: known.keyDigest))]
    #expect(!proof.isSigned(byOneOf: keys))
    var signed = proof
    try signed.sign(with: known)
    #expect(signed.isSigned(byOneOf: keys))
    signed.cluster = "4"
    #expect(!signed.isSigned(byOneOf: keys))
    signed = proof
    try signed.sign(with: other)
    #expect(!signed.isSigned(byOneOf: keys))
  }
}

@Suite("Invitations to a worker that does not join the new cluster")
struct SuccessionInvitationTests {
  @Test("continue at increasing intervals")
  func backoff() {
    var state = SuccessionState()
    let invitations = (0..<86_400 as Range<UInt64>).filter {
      state.mayInvite("w1", now: Instant(seconds: $0))
    }
    #expect(invitations.prefix(4) == [0, 15, 45, 105])
    #expect((25...40).contains(invitations.count), "\(invitations.count) events a day")
    let other = state.mayInvite("w2", now: .zero)
    #expect(other)
  }
}

@Suite("Members with two agents")
struct DuplicateAgentsTests {

  @Test("cause an alert while both run, and one log line in ten minutes")
  func memory() {
    var duplicates = DuplicateAgents()
    let addresses = ["10.0.0.2:1", "10.0.0.9:1"].map { Address($0) }
    var lines = 0
    for time in 100..<700 as Range<UInt64> {
      // The order in which the agents connect does not matter.
      let order = time.isMultiple(of: 2) ? addresses : addresses.reversed()
      if duplicates.note(NodeID(2), at: order, now: Instant(seconds: time)) { lines += 1 }
      let alerts = duplicates.alerts(now: Instant(seconds: time)) { _ in "n2" }
      #expect(alerts.count == 1 && alerts[0].text.contains("at 10.0.0.2:1 and 10.0.0.9:1"))
    }
    #expect(lines == 1)
    #expect(duplicates.contains(NodeID(2), now: Instant(seconds: 750)))
    #expect(!duplicates.contains(NodeID(2), now: Instant(seconds: 760)))
    _ = duplicates.note(NodeID(2), at: addresses, now: Instant(seconds: 761))
    duplicates.forget(NodeID(2))
    #expect(!duplicates.contains(NodeID(2), now: Instant(seconds: 761)))
  }
}
