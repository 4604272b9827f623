import Basics
import Membership
import NodeKit
import Platform
import Testing

@testable import Lifecycle

@Suite("Acts that would lose something") struct LossTests {
  private func takeOutN3(by verb: String, ignoresBudgets: Bool, _ agents: FakeAgents) async throws {
    let id = CommandID.generate().description
    switch verb {
    case "leave":
      var leave = LocalLeave(local: false, force: true, timeoutSeconds: 10)
      leave.ignoresBudgets = ignoresBudgets
      try await LeaveOperation(agents[3]) { _ in }.leave(leave, actor: "root")
    case "remove-node":
      var removal = RemovalRequest(command: id, target: "n3", force: true, reason: "sold")
      removal.ignoresBudgets = ignoresBudgets
      _ = try await RemoveOperation(agents[1]).remove(removal, actor: "root", timeout: .seconds(10))
    default:
      var change = LocalRoleChange(
        command: id, target: "n3", role: verb, reason: "", timeoutSeconds: 10)
      change.ignoresBudgets = ignoresBudgets
      try await RoleOperation(agents[1]).changeRole(change, actor: "root")
    }
  }

  @Test(
    "A disruption budget keeps a node as it was, unless the command ignores it",
    arguments: ["leave", "remove-node", "arbiter"])
  func budget(verb: String) async throws {
    let agents = FakeAgents(servers: 3)
    let index = agents.log.cluster.lastIndex
    agents[3].state.withLock { $0.hasBudget = true }
    let error = await #expect(throws: APIError.self) {
      try await takeOutN3(by: verb, ignoresBudgets: false, agents)
    }
    #expect(error?.exitCode == .timedOut && error?.error.contains("--ignore-budgets") == true)
    #expect(agents.log.cluster.lastIndex == index)
    #expect(!agents[3].state.value.isCordoned && !agents[3].has(.leave))
    try await takeOutN3(by: verb, ignoresBudgets: true, agents)
    #expect(agents.log.cluster.lastIndex > index)
  }

  @Test("An emptyDir stops no reboot, and is named")
  func emptyDir() async throws {
    let agents = FakeAgents(servers: 3)
    agents[1].state.withLock { $0.hasEmptyDir = true }
    let checker = RolloutChecker(node: agents[1])
    let notes = try await checker.check(RolloutPlan(.reboot), withFiles: false).notes
    #expect(notes.contains("note: the emptyDir of shop/cache"))
  }
}
