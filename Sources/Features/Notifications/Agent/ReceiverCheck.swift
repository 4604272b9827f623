import Basics
package import FeatureKit
package import Membership
import NodeKit
import Platform
import Rules

/// Tries the receivers that a change of settings names.
package struct ReceiverCheck: FeatureOperation {
  package let agent: any NodeAccess

  package init(_ agent: any NodeAccess) { self.agent = agent }

  /// Throws unless each of them accepts a test.
  /// - Returns: notes for the operator.
  package func check(_ plan: RolloutPlan, in cluster: Cluster) async throws -> [String] {
    let key = SettingTable.rows.clusterName.name
    let name = (plan.changes.first { $0.key == key } ?? Setting(key, cluster.setup[key])).value
    var notes: [String] = []
    for change in plan.changes where SettingKey.isReceiver(change.key) {
      guard let digest = SettingKey.fileDigest(in: change.value) else { continue }
      let isPing = change.key == SettingTable.rows.pingURL.name
      do {
        let answer = try await test(Receiver(digest, on: agent), isPing: isPing, name: name)
        // Some receivers accept what they then drop.
        notes.append(
          "\(change.key) has accepted \(isPing ? "a ping" : "a test message")"
            + (answer.isEmpty ? "" : ", and said: \(answer)") + ". See whether it has arrived")
      } catch {
        let answer = (error as? Receiver.Rejection)?.answer ?? ""
        throw Failure(
          "nothing was changed, since the test of \(change.key) from \(settings.name) failed: "
            + "\(error)" + (answer.isEmpty ? "" : "\nIt said: \(answer)"), .refused)
      }
    }
    return notes
  }

  private func test(_ receiver: Receiver, isPing: Bool, name: String?) async throws -> String {
    let message = OwnerMessage(.init(.test), from: agent, name: name)
    return try await receiver.send(
      isPing ? ReceiverRequest(ping: receiver.url) : ReceiverRequest(message, to: receiver.url))
  }
}
