import FoundationEssentials

/// The file from which this process was started.
package enum ThisProgram {
  /// Its path at the first use. An upgrade replaces the file while the agent runs, and that path
  /// then has the new program. Only a machine without /proc lacks the link, and it runs no pods.
  package static let path: String =
    (try? FileManager.default.destinationOfSymbolicLink(atPath: "/proc/self/exe"))?
    .replacing(" (deleted)", with: "") ?? "/usr/bin/muster"
}
