import Testing

@testable import SoftwareFeature

@Suite("A node's turn in the upgrade of muster") struct InstallProgressTests {
  /// The turn at index 12 installs 0.9.0.
  private func progress(running: String, result: String = "", hasPackage: Bool = true)
    -> InstallProgress
  {
    InstallProgress(turn: 12, to: "0.9.0", running: running, result: result, hasPackage: hasPackage)
  }

  @Test(
    "Without a result of this turn, as after a power cut, the script starts again",
    arguments: ["0.8.0", "0.9.0"], ["", "\0\0", "9 it failed\n", "120 installed\n"])
  func repeats(running: String, result: String) {
    #expect(progress(running: running, result: result) == .due)
  }

  @Test("The script's success counts only if the new agent runs")
  func result() {
    #expect(progress(running: "0.9.0", result: "12 installed\n", hasPackage: false) == .installed)
    let old = progress(running: "0.8.0", result: "12 installed\n")
    #expect(old == .failed("it still runs muster 0.8.0"))
    #expect(progress(running: "0.9.0", result: "12 it\n failed\n") == .failed("it failed"))
  }

  @Test("A node that an operator has taken further is not taken back")
  func later() {
    #expect(progress(running: "0.9.1") == .installed)
  }
}
