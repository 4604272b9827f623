import Simulator
import Testing

@testable import Scenarios

extension ScriptedWorld {
  /// Ends all faults, and expects that no invariant was or is broken.
  func finish() {
    #expect(throws: Never.self) { try healAndSettle() }
  }
}
