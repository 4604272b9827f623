// A command that asks for a state succeeds if the state holds, and says so in one line.

import NodeKit

extension Terminal {
  /// Says that a command has changed nothing. Scripts look for the first word.
  static func noteUnchanged(_ state: String) { note("unchanged: \(state)") }

  /// Prints the result of a command that the leader decides.
  static func report(_ appended: Appended, _ state: String) {
    out(state + ".\n")
    if appended.isUnchanged == true { noteUnchanged(state) }
  }
}

/// A command that ends something. The cluster refuses to end what is not there.
protocol AsksForAbsence {
  /// The refusal that says so, and with which the command has reached its aim.
  static var absence: ErrorCode { get }

  /// Returns whether it was ever there. A misspelt name must not pass for an end of access.
  func wasThere() async throws -> Bool
}

extension AsksForAbsence {
  func wasThere() async throws -> Bool { true }
}
