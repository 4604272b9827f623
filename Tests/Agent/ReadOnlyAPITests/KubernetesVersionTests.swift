// Tests of resource versions, on which informers, `kubectl wait` and continued watches rely.

import Basics
import Membership
import Projections
import Testing

@testable import Agent

@Suite("Resource versions")
struct KubernetesVersionTests {
  private typealias Statuses = KubernetesVersions.Statuses
  private static let now: UInt64 = 1_797_574_823
  private let ready: Statuses = [NodeID(1): .ready, NodeID(2): .ready]
  private let secondNotReady: Statuses = [NodeID(1): .ready, NodeID(2): .notReady]

  /// Assigns a version to a state that is not older than the last one.
  private func assignVersion(
    to statuses: Statuses, at index: UInt64, after clientVersion: KubernetesVersion? = nil,
    by versions: inout KubernetesVersions
  ) throws -> KubernetesVersion {
    let version = versions.assignVersion(
      to: statuses, isExpected: statuses == ready, at: index, after: clientVersion,
      now: Timestamp(seconds: Int64(Self.now)))
    return try #require(version)
  }

  @Test("A version is the index of the last event, and newer after a change without an event")
  func readiness() throws {
    var versions = KubernetesVersions()
    #expect(try assignVersion(to: ready, at: 15, by: &versions).number == 15)
    #expect(try assignVersion(to: ready, at: 15, by: &versions).number == 15)
    #expect(try assignVersion(to: ready, at: 16, by: &versions).number == 16)
    let changed = try assignVersion(to: secondNotReady, at: 16, by: &versions)
    #expect(changed.number == Self.now * 1_000_000_000 + 16)
    // Two changes within a second have different versions, and later events have newer ones.
    let again = try assignVersion(to: ready, at: 16, by: &versions)
    #expect(again > changed && again.number > changed.number)
    let next = try assignVersion(to: ready, at: 17, by: &versions)
    #expect(next.number == again.number + 1)
    #expect(KubernetesVersion(number: next.number) == next)
  }

  @Test("Two servers use the index alone only for the same state")
  func plain() throws {
    var one = KubernetesVersions()
    var other = KubernetesVersions()
    #expect(try assignVersion(to: ready, at: 15, by: &one).number == 15)
    #expect(try assignVersion(to: secondNotReady, at: 15, by: &other).readinessTime == Self.now)
  }

  @Test("A state older than the last one gets no version")
  func older() throws {
    var versions = KubernetesVersions()
    _ = try assignVersion(to: ready, at: 9, by: &versions)
    let old = versions.assignVersion(
      to: ready, isExpected: true, at: 8, now: Timestamp(seconds: Int64(Self.now)))
    #expect(old == nil)
  }

  @Test("A client that comes from another server gets newer versions than it has")
  func otherServer() throws {
    for change in [Self.now - 60, Self.now, Self.now + 60] {
      var versions = KubernetesVersions()
      let clientVersion = KubernetesVersion(readinessTime: change, index: 15)
      let first = try assignVersion(to: ready, at: 15, after: clientVersion, by: &versions)
      #expect(first > clientVersion && first.index == 15)
      #expect(try assignVersion(to: ready, at: 15, after: first, by: &versions) == first)
    }
    // A version that is only an index is the same on all servers, so it needs no newer one.
    for index in [12, 15] as [UInt64] {
      var versions = KubernetesVersions()
      let clientVersion = KubernetesVersion(index: index)
      #expect(
        try assignVersion(to: ready, at: 15, after: clientVersion, by: &versions).number == 15)
    }
  }

  @Test("The readiness in a list is remembered for a watch that continues it")
  func lists() throws {
    var versions = KubernetesVersions()
    let first = try assignVersion(to: ready, at: 15, by: &versions)
    versions.remember(ready, at: first)
    let second = try assignVersion(to: secondNotReady, at: 15, by: &versions)
    #expect(versions.statuses(at: first) == ready)
    #expect(versions.statuses(at: second) == secondNotReady)
    #expect(versions.statuses(at: KubernetesVersion(index: 14)).isEmpty)
    for index in 16..<UInt64(30) {
      versions.remember(
        secondNotReady, at: try assignVersion(to: secondNotReady, at: index, by: &versions))
    }
    #expect(versions.statuses(at: first).isEmpty, "only the latest lists are remembered")
  }
}
