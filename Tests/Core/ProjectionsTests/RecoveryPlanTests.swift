import Basics
import Membership
import Projections
import Testing

@Suite("What muster recover says")
struct RecoveryPlanTests {
  /// Five voters with a datastore, and the worker n6.
  private let cluster: Cluster = {
    var builder = ClusterBuilder(controlPlane: 3)
    for n in [4, 5] { builder.join(n) }
    builder.assign([4: .voter, 5: .voter], cause: .joined, joint: true, settle: true)
    builder.join(6, .worker)
    builder.append(.datastoreFounded(DatastoreFounded(voters: builder.cluster.voters)))
    return builder.cluster
  }()

  private func holds(_ change: (inout NodeInventory) -> Void = { _ in }) -> RecoveryPlan.Response {
    var inventory = NodeInventory(incarnation: 1)
    inventory.log = .init(term: 1, index: cluster.lastIndex)
    inventory.objects = .init(term: 1, index: 50)
    inventory.revision = 70
    change(&inventory)
    return .holds(inventory)
  }

  private func worker(_ change: (inout NodeInventory) -> Void) -> RecoveryPlan.Response {
    var inventory = NodeInventory(incarnation: 1)
    change(&inventory)
    return .holds(inventory)
  }

  private func plan(_ others: [UInt64: RecoveryPlan.Response]) throws -> RecoveryPlan {
    var responses = [NodeID(1): holds()]
    for (id, response) in others { responses[NodeID(id)] = response }
    return try #require(
      RecoveryPlan(on: NodeID(1), applied: cluster, tail: cluster, responses: responses))
  }

  @Test("It is refused while a leader is known anywhere, or a majority can elect one")
  func refusals() throws {
    let led = holds { $0.hasLeader = true }
    let stalled = holds { $0.isStalled = true }
    let connected = worker { $0.hasLeader = true }
    #expect(try plan([2: holds()]).obstacle == nil)
    #expect(try plan([1: led]).obstacle?.contains("has a quorum") == true)
    let last = RecoveryPlan(
      on: NodeID(3), applied: cluster, tail: cluster, responses: [NodeID(1): led, NodeID(3): led])
    #expect(last?.obstacle?.contains("has a quorum") == true)
    #expect(try plan([2: led]).obstacle?.contains("n2 is in contact with a leader") == true)
    #expect(try plan([6: connected]).obstacle?.contains("n6 is in contact") == true)
    #expect(try plan([2: holds(), 3: holds()]).obstacle?.contains("a majority") == true)
    #expect(try plan([2: holds(), 3: stalled]).obstacle == nil)
    #expect(try plan([2: .refuses("is old")]).obstacle == "n2 is old")
  }

  @Test("What another survivor has is lost only on request, and objects count before events")
  func avoidableLosses() throws {
    let events = holds { $0.log?.index += 1 }
    let objects = holds { $0.objects = .init(term: 2, index: 40) }
    let mixed = holds {
      $0.log = .init(term: 2, index: 1)
      $0.objects = nil
    }
    let empty = holds {
      $0.objects = nil
      $0.revision = nil
    }
    #expect(try plan([2: holds()]).avoidableLoss == nil)
    #expect(try plan([2: events]).avoidableLoss?.hasPrefix("n2 has newer events. Run") == true)
    #expect(try plan([2: objects]).avoidableLoss?.hasPrefix("n2 has newer objects") == true)
    #expect(try plan([2: mixed]).avoidableLoss?.hasPrefix("n1 has the newest objects") == true)
    #expect(try plan([1: empty]).avoidableLoss?.contains("Restore a backup") == true)
    let ended = holds {
      $0.objects = nil
      $0.datastore = .broken
    }
    #expect(try plan([1: ended]).avoidableLoss?.contains("Restart its agent") == true)
  }

  /// Returns the answer of a node with a leader, whose datastore has none.
  private func led(voters: [UInt64] = [1, 2, 3, 4, 5], _ change: (inout DatastorePart) -> Void)
    -> RecoveryPlan.Response
  {
    var part = DatastorePart(isBroken: false)
    part.voterGroups = [voters.map { NodeID($0).description }]
    change(&part)
    return holds {
      $0.hasLeader = true
      $0.datastore = part
    }
  }

  @Test("If only the datastore has lost its majority, a recovery needs --accept-loss")
  func onlyDatastore() throws {
    let fit = led { _ in }
    let restored = led { $0.abstains = true }
    let stuck = try plan([1: fit, 2: fit, 3: restored])
    #expect(stuck.obstacle == nil && stuck.avoidableLoss?.contains("without n4 and n5") == true)
    #expect(stuck.losses.contains { $0.contains("only n4 and n5 had") })
    let olderRelease = holds { $0.hasLeader = true }
    for others: [UInt64: RecoveryPlan.Response] in [
      [1: fit, 2: fit, 3: fit], [1: fit, 2: restored, 3: olderRelease],
      [1: fit, 2: restored, 3: restored, 4: restored, 5: restored],
    ] {
      #expect(try plan(others).finding == .works)
    }
  }

  @Test("A voter of the datastore that is no member any more is named as the loss")
  func removedVoter() throws {
    let stale = led(voters: [9]) { _ in }
    let stuck = try plan([1: stale, 2: stale, 3: stale, 4: stale, 5: stale])
    #expect(stuck.obstacle == nil && stuck.losses.contains { $0.contains("former member") })
  }

  @Test("A node whose datastore is broken is tried again before its writes are given up")
  func brokenDatastore() throws {
    let fit = led { _ in }
    let waiting = try plan([1: fit, 2: fit, 3: led { $0 = .broken }])
    #expect(waiting.finding == .works && waiting.survey.datastore == .needs(["n3"], survivor: "n1"))
  }

  @Test("The plan promises nothing for a worker that did not answer")
  func silentWorker() throws {
    let text = try plan([6: .silent]).text
    #expect(text.contains("n6 did not answer") && !text.contains("the worker follows"))
  }

  @Test("The new incarnation is above all that any node has agreed to")
  func incarnation() throws {
    let promised = holds { $0.incarnation = 4 }
    #expect(try plan([:]).event.incarnation == 2)
    #expect(try plan([2: promised]).event.incarnation == 5)
  }

  @Test("The plan names each node, the newest log, and each event that is lost")
  func text() throws {
    let last = cluster.lastIndex
    let newer = holds {
      $0.log?.index += 1
      $0.events = [.init(index: last + 1, hash: "ab", text: "node.removed, n7 removed")]
    }
    let witness = worker { $0.knownIndex = last + 4 }
    #expect(
      try plan([2: newer, 6: witness]).text == """
        NAME   DATASTORE   LAST EVENT    REVISION
        n1 *   voter       \(last)            70
        n2     voter       \(last + 1) (newest)   70
        n3     voter       no answer     -
        n4     voter       no answer     -
        n5     voter       no answer     -

        Kept: events 1 to \(last) (the last at \(cluster.lastTime.rfc3339)), and the objects up to \
        revision 70.
        Lost:
          - event \(last + 1) of n2: node.removed, n7 removed
          - the events after \(last + 1): n6 knows that there was an event \(last + 4)
          - any later events and objects that only n3, n4 and n5 had
        Afterwards:
          - n1 decides alone, with the same cluster id, CA, keys and names
          - n2 follows and fetches everything from n1
          - the worker follows
          - n3, n4 and n5 are turned away until muster rejoin is run there
          - open join tokens are revoked

        """)
  }
}
