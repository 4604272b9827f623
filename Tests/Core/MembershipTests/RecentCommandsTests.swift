import Basics
import Membership
import Testing

@Suite struct RecentCommandsTests {
  @Test("A repeated command gets the index of the first one and appends nothing")
  func repeated() throws {
    var harness = try ClusterHarness.controlPlane(1)
    let id = harness.newCommandID()
    let token = TokenIssued(
      id: TokenID(5), secrets: [.init(hash: secret(5), roles: [.worker])], uses: 1, expires: nil)
    try harness.submit(.issueToken(token), id: id)
    let index = harness.cluster.lastIndex
    try harness.invite(6)
    #expect(
      try harness.submit(.issueToken(token), id: id)
        == .already(PriorResult(first: index, latest: index, finished: true)))
    #expect(throws: Refusal.commandReused(id, first: index)) {
      try harness.submit(.issueToken(token), id: id, fingerprint: 2)
    }
  }

  @Test("The number of commands is limited; an id as old as a forgotten one is refused")
  func bounded() throws {
    var harness = try ClusterHarness.controlPlane(1)
    let ready = EndpointRefreshed(
      node: NodeID(1), endpoints: endpoints(1), apiserverReady: true, version: "0.1.0")
    var unready = ready
    unready.apiserverReady = false
    let id = harness.newCommandID()
    try harness.submit(.refreshEndpoints(ready), id: id)
    harness.now = harness.now + .seconds(1)
    for i in 0..<RecentCommands.limit {
      try harness.submit(.refreshEndpoints(i % 2 == 0 ? unready : ready))
    }
    #expect(harness.cluster.recentCommands.count == RecentCommands.limit)
    #expect(throws: Refusal.commandForgotten(id)) {
      try harness.submit(.refreshEndpoints(unready), id: id)
    }
    #expect(throws: Never.self) { try harness.submit(.refreshEndpoints(unready)) }
  }

  @Test("Commands are forgotten after 24 h of log time")
  func aged() throws {
    var harness = try ClusterHarness.controlPlane(1)
    let id = harness.newCommandID()
    let token = TokenID(5)
    let issue = Command.issueToken(
      TokenIssued(
        id: token, secrets: [.init(hash: secret(5), roles: [.worker])], uses: 1, expires: nil))
    try harness.submit(issue, id: id)
    for hour in 0..<24 {
      harness.now = harness.now + .seconds(3600)
      try harness.invite(100 + hour)
    }
    #expect(harness.cluster.recentCommands[id] != nil)
    harness.now = Timestamp(milliseconds: harness.now.milliseconds + 1)
    try harness.invite(7)
    #expect(harness.cluster.recentCommands[id] == nil)
    #expect(throws: Refusal.commandForgotten(id)) { try harness.submit(issue, id: id) }
  }

  @Test("Commands from just before a leap of log time are remembered")
  func leap() throws {
    var harness = try ClusterHarness.controlPlane(1)
    let id = harness.newCommandID()
    let issue = Command.issueToken(
      TokenIssued(
        id: TokenID(5), secrets: [.init(hash: secret(5), roles: [.worker])], uses: 1, expires: nil))
    try harness.submit(issue, id: id)
    let index = harness.cluster.lastIndex
    let right = harness.now
    harness.now = harness.now + .seconds(366 * 86_400)
    try harness.invite(6)
    harness.clock = right
    #expect(
      try harness.submit(issue, id: id)
        == .already(PriorResult(first: index, latest: index, finished: true))
    )
  }

  @Test("An id from more than an hour ahead of log time is refused")
  func future() throws {
    var harness = try ClusterHarness.controlPlane(1)
    func ask(_ seconds: Int64) throws(Refusal) {
      let id = CommandID(at: harness.now + .seconds(seconds), random: (1, 1))
      try harness.submit(.revokeToken(TokenID(1)), id: id)
    }
    #expect(throws: Refusal.tokenMissing(TokenID(1))) { try ask(3600) }
    #expect(throws: Refusal.self) { try ask(3601) }
    do { try ask(3601) } catch { #expect(error.code == "command-from-future") }
  }

  @Test("Ids from correct clocks are accepted while log time is hours ahead")
  func recordedTimeAhead() throws {
    var harness = try ClusterHarness.controlPlane(1)
    let right = harness.now
    // A clock was a year ahead for a while, and so were the ids from it.
    for hour in 0..<30 {
      harness.now = right + .seconds(365 * 86_400 + Int64(hour) * 3600)
      try harness.invite(20 + hour)
    }
    let id = CommandID(at: right, random: (1, 1))
    let command = Command.revokeToken(TokenID(20))
    #expect(throws: Refusal.commandForgotten(id)) { try harness.submit(command, id: id) }
    harness.clock = right
    #expect(throws: Never.self) { try harness.submit(command, id: id) }
  }

  @Test("Ids from correct clocks are accepted after many commands while log time is ahead")
  func recordedTimeSlightlyAhead() throws {
    var harness = try ClusterHarness.controlPlane(1)
    let right = harness.now
    harness.now = right + .seconds(1800)
    try harness.invite(20)
    let refreshed = EndpointRefreshed(
      node: NodeID(1), endpoints: endpoints(1), apiserverReady: true, version: "1")
    for _ in 0..<RecentCommands.limit {
      let id = harness.newCommandID()
      harness.append(
        Envelope(
          time: harness.now, command: id, fingerprint: 1, actor: "root@n1",
          event: .endpointRefreshed(refreshed)))
    }
    harness.clock = right
    let id = CommandID(at: right, random: (1, 1))
    #expect(throws: Never.self) { try harness.submit(.revokeToken(TokenID(20)), id: id) }
  }

  @Test("An id contains its creation time")
  func drawn() {
    let time = Timestamp(milliseconds: 1_792_811_520_123)
    let id = CommandID(at: time, random: (.max, 5))
    #expect(id.creationTime == time)
    #expect(CommandID(id.description) == id)
    #expect(
      CommandID(at: Timestamp(milliseconds: .min), random: (0, 0)).creationTime.milliseconds == 0)
    #expect(
      CommandID(at: Timestamp(milliseconds: .max), random: (0, 0)).creationTime.milliseconds > 0)
  }

  @Test("Restored commands equal the original ones")
  func restored() throws {
    var harness = try ClusterHarness.controlPlane(3)
    for hour in 0..<30 {
      harness.now = harness.now + .seconds(3600)
      try harness.invite(20 + hour)
    }
    try harness.join(4)
    let sessions = harness.cluster.recentCommands
    #expect(
      RecentCommands(restoring: sessions.all, forgottenUntil: sessions.forgottenUntil) == sessions)
    #expect(sessions.forgottenUntil != nil)
  }
}
