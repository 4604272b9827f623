import Basics
import FeatureKit
import Kubernetes
import Membership
import Platform
import Projections

/// Gets the rest of the programs for a server that has only some: a former worker, or a node whose
/// `muster init` was interrupted. The components that have theirs run meanwhile.
struct ProgramCompletionKeeper: Keeper {
  let condition: ConditionID = "all-programs"
  let duty = "find out which binaries this node lacks"
  let longestPass = ProgramOptions.longest
  let store: ProgramStore
  /// What commands on this node need to find its data directory.
  let directoryOption: String
  /// Returns whether the log has arrived, which names the servers that have the programs.
  let knowsServers: @Sendable () async -> Bool
  let fetch: @Sendable (ProgramSet) async throws -> String
  /// Whether a pass has announced the download, which takes minutes.
  var isAnnounced = false
  /// Why the last download has failed.
  var failure: String?
  var nextFetch = Instant.zero

  /// Between two downloads, `muster init` can fetch the programs from another source.
  private static let fetchInterval = Duration.seconds(30)
  /// How often it looks whether that has happened.
  private static let lookInterval = Duration.milliseconds(250)

  mutating func pass(_ pass: inout KeeperPass) async throws {
    guard let set = try store.current else { return pass.skip() }
    let isDue = isAnnounced && pass.clock.now >= nextFetch
    if isDue, try !store.missing(of: set).isEmpty, await knowsServers(), try !store.isFetching {
      do { _ = try await fetch(set) } catch { failure = "\(error)" }
      nextFetch = pass.clock.now + Self.fetchInterval
    }
    let missing = try store.missing(of: set)
    guard !missing.isEmpty else { return }
    isAnnounced = true
    let node = pass.node
    let command = "muster init\(directoryOption) --from SOURCE"
    pass.report(
      Alert(
        condition, of: node,
        text: "\(node) lacks \(joinedList(missing, "and")): \(failure ?? "they are being fetched")",
        fix: failure == nil
          ? "wait until \(node) has them: muster status"
          : "on \(node), name a mirror or a directory with the binaries: \(command)"))
    pass.again(after: Self.lookInterval)
  }
}
