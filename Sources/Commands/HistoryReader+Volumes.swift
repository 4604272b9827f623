import NodeKit
import VolumesFeature

extension HistoryReader {
  /// Returns the claims whose data is on a node; none if no agent runs.
  func claims(on node: String) async throws -> [String] {
    guard let directory, position != nil else { return [] }
    let route = API.claims.with(.node, node)
    return try await LocalClient(directory).call(route, timeout: .seconds(3))
  }

  /// Returns what the loss of a node costs of its volumes; nil if it has none, or no agent runs.
  func stake(on node: String) async -> String? {
    guard let directory, position != nil else { return nil }
    let route = API.volumeStake.with(.node, node)
    do {
      let sentence = try await LocalClient(directory).call(route, timeout: .seconds(3))
      return sentence.isEmpty ? nil : sentence
    } catch {
      return "the agent does not say how old the backups of \(node) are: \(error)"
    }
  }
}
