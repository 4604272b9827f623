import Basics
import Membership
import Platform
import Projections

/// A program that Kubernetes needs beside itself, and that has releases of its own.
package enum Companion: String, CaseIterable, Sendable {
  case containerd, runc
  case plugins = "cni-plugins"
  case coredns

  /// The version that muster takes, followed by those that its earlier releases took.
  var versions: [ProgramVersion] {
    (Pin(rawValue: rawValue)?.versions ?? []).compactMap { ProgramVersion($0[...]) }
  }

  /// Returns the versions to ask a source for, the best first. None is older than what runs.
  func candidates(after running: ProgramVersion?) -> [ProgramVersion] {
    guard let running else { return versions }
    let candidates = versions.filter { $0 >= running }
    return candidates.isEmpty ? [running] : candidates
  }

  /// Asks the program in a directory for its version; nil if it is not there, or names none.
  func version(in directory: String) async throws -> ProgramVersion? {
    let path = "\(directory)/\(self == .plugins ? "ptp" : rawValue)"
    guard FileStatus(path) != nil else { return nil }
    let answer = try await LocalMachine.attempt([path, "--version"], .longTimeout)
    // A CNI plugin prints its version on standard error.
    let line = (self == .plugins && answer.text.isEmpty ? answer.errors : answer.text).prefix {
      $0 != "\n"
    }
    return line.split { !$0.isNumber && $0 != "." }.lazy.compactMap(ProgramVersion.init).first
  }
}

/// A version like `1.4.3`.
package struct ProgramVersion: Comparable, Hashable, Sendable, CustomStringConvertible {
  private let numbers: [Int]

  package init?(_ text: Substring) {
    let parts = text.trimmingPrefix("v").split(separator: ".", omittingEmptySubsequences: false)
    numbers = parts.compactMap { $0.allSatisfy(\.isNumber) ? UInt16($0).map(Int.init) : nil }
    guard parts.count == 3, numbers.count == 3 else { return nil }
  }

  package var description: String { numbers.map(String.init).joined(separator: ".") }

  package static func < (one: Self, other: Self) -> Bool {
    one.numbers.lexicographicallyPrecedes(other.numbers)
  }
}

/// An operator's choice, like `runc=1.4.5`.
package struct CompanionChoice: Sendable {
  let companion: Companion
  let version: ProgramVersion

  package init(parsing text: String) throws {
    let parts = text.split(separator: "=")
    guard parts.count == 2, let companion = Companion(rawValue: String(parts[0])),
      let version = ProgramVersion(parts[1])
    else {
      let names = joinedList(Companion.allCases.map(\.rawValue), "or")
      throw Failure("\(quoted(text)) is not like runc=1.4.5, with \(names)", .usage)
    }
    self.companion = companion
    self.version = version
  }

  /// Returns whether the program in a directory names that version.
  package func isMet(in directory: String) async throws -> Bool {
    try await companion.version(in: directory) == version
  }
}
