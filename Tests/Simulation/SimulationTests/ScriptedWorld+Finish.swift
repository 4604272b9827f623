import Testing

@testable import Simulator

extension ScriptedWorld {
  /// Ends all faults, and expects that no invariant was or is broken.
  func finish() {
    #expect(throws: Never.self) { try healAndSettle() }
  }
}
