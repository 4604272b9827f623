import Basics
import FeatureKit
import Logging
import Membership
import Platform
import Projections

/// Gets the programs that the log names for a node that has none, as after a restore or for a
/// former arbiter. The node is unhealthy until it has them.
struct ProgramFetchKeeper: Keeper {
  let condition: ConditionID = "programs"
  let duty = "find out which binaries the cluster runs"
  let longestPass = ProgramOptions.longest
  /// They grow when the log may name other programs.
  let signals: [VersionSignal]
  let wanted: @Sendable () async throws -> ProgramSet?
  /// What commands on this node need to find its data directory.
  let directoryOption: String
  /// Returns the directory with the programs.
  let fetch: @Sendable (ProgramSet) async throws -> String
  /// Has the node run Kubernetes from a directory, which ends this keeper.
  let begin: @Sendable (String) -> Void
  /// Why the node has no programs; nil until it knows that it needs some.
  var missingAlert: Alert?
  var nextFetch = Instant.zero

  /// Between two downloads, `muster init` can fetch the programs from another source.
  private static let fetchInterval = Duration.seconds(30)

  mutating func pass(_ pass: inout KeeperPass) async throws {
    guard let set = try await wanted() else { return pass.skip() }
    let node = pass.node
    if missingAlert == nil {
      // The download takes minutes, so this pass only announces it.
      note(
        "it is fetching the binaries", on: node, fix: "wait until \(node) has them: muster status")
    } else if pass.clock.now >= nextFetch {
      do { begin(try await fetch(set)) } catch {
        let command = "muster init\(directoryOption) --version \(set.release) --from SOURCE"
        note(
          "\(error)", on: node,
          fix: "on \(node), name a mirror or a directory with the binaries: \(command)")
      }
      nextFetch = pass.clock.now + Self.fetchInterval
    }
    if let missingAlert { pass.report(missingAlert) }
    pass.again(after: nextFetch - pass.clock.now)
  }

  private mutating func note(_ reason: String, on node: String, fix: String) {
    missingAlert = Alert(
      condition, of: node, text: "Kubernetes is not started on \(node): \(reason)", fix: fix)
  }
}
