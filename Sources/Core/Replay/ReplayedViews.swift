package import Basics
package import Membership
import Projections

/// The views of a state as text, for `muster show` and support bundles.
package enum ReplayedViews {
  /// Returns each view with its name.
  package static func texts(_ cluster: Cluster, now: Timestamp) -> [(name: String, text: String)] {
    let report = StatusReport(cluster, now: now, observedHealth: nil, basis: .replayed)
    let provider = try? ProviderFile.render(EndpointList(cluster).apiservers)
    return [
      ("status", withoutMoment(report.pretty)),
      ("nodes", report.nodes.table(wide: true).render()),
      ("tokens", TokenList(cluster, now: now).table().render()),
      ("provider.yaml", provider ?? "(not written: no api server)\n"),
      ("facts", Facts(cluster).text),
    ]
  }

  /// Removes the line with the time, which changes with every event.
  private static func withoutMoment(_ text: String) -> String {
    text.split(separator: "\n", omittingEmptySubsequences: false)
      .filter { !$0.hasPrefix("as of ") }.joined(separator: "\n")
  }
}
