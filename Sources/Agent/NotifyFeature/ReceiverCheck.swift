import Basics
package import Membership
import NodeFiles
package import NodeKit
import NodeOptions
import Notifications
import Platform

/// Tries the receivers that a change of settings names.
package struct ReceiverCheck: FeatureOperation {
  package let agent: any NodeAccess

  package init(_ agent: any NodeAccess) { self.agent = agent }

  /// Throws unless each of them accepts a test.
  /// - Returns: notes for the operator.
  package func check(_ plan: RolloutPlan) async throws -> [String] {
    var notes: [String] = []
    for change in plan.changes where SettingKey.isReceiver(change.key) {
      guard let digest = SettingKey.fileDigest(in: change.value) else { continue }
      let isPing = change.key == SettingTable.rows.pingURL.name
      do {
        try await test(Receiver(digest, on: agent), isPing: isPing)
      } catch {
        let answer = (error as? Receiver.Rejection)?.answer ?? ""
        throw Failure(
          "nothing was changed, since the test of \(change.key) from \(settings.name) failed: "
            + "\(error)" + (answer.isEmpty ? "" : "\nIt said: \(answer)"), .refused)
      }
      notes.append("\(change.key) has accepted \(isPing ? "a ping" : "a test message")")
    }
    return notes
  }

  private func test(_ receiver: Receiver, isPing: Bool) async throws {
    let message = OwnerMessage(.test, cluster: file.cluster, sender: settings.name)
    try await receiver.send(
      isPing
        ? ReceiverRequest(ping: receiver.url)
        : ReceiverRequest(message, to: receiver.url, at: agent.clock.wall))
  }
}
