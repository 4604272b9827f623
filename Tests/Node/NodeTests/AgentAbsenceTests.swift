import Testing

@testable import NodeKit

@Suite("The advice without an agent") struct AgentAbsenceTests {
  private func advice(
    _ cause: AgentAbsence.Cause, hasService: Bool = true, isRoot: Bool = true
  ) -> [String] {
    let directory = DataDirectory(DataDirectory.defaultPath)
    return AgentAbsence(directory: directory, cause: cause, hasService: hasService, isRoot: isRoot)
      .lines
  }

  @Test("A fresh machine is sent to init or join, and to the agent only without systemd")
  func fresh() {
    let cause = AgentAbsence.Cause.fresh(hasDirectory: false)
    let lines = advice(cause)
    #expect(lines[1].hasSuffix(": muster init") && lines[2].contains("muster join"))
    #expect(!lines.joined().contains("muster agent"))
    #expect(advice(cause, isRoot: false)[1].hasSuffix(": sudo muster init"))
    #expect(advice(cause, hasService: false)[2].hasSuffix(": muster agent"))
  }

  @Test("A stopped agent is started by systemd if that has it")
  func stopped() {
    #expect(advice(.stopped(hasLog: true))[0].hasSuffix(": systemctl start muster"))
    #expect(advice(.stopped(hasLog: true), hasService: false)[0].hasSuffix(": muster agent"))
  }

  @Test("A machine that may have a node is never sent to init")
  func others() {
    let causes: [AgentAbsence.Cause] = [
      .noPermission, .busy(pid: 7), .stopped(hasLog: false), .incomplete,
    ]
    for cause in causes { #expect(!advice(cause).joined().contains("init")) }
  }
}
