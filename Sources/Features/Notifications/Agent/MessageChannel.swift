import Basics
import FeatureKit
import Membership
import Platform
import Projections
import Rules

/// A way from this server to the cluster's owner.
protocol MessageChannel: Sendable {
  var kind: DeliveryRecord.Channel { get }
  /// Fails while messages do not get through.
  var condition: ConditionID { get }
  /// Completes "muster cannot ...".
  var duty: String { get }
  /// What the operator does about that.
  var fix: String { get }
  /// Whether the receiver forgets an open incident unless it hears of it again.
  var needsReminders: Bool { get }

  /// Returns where the channel begins; nil while it is not in use.
  mutating func start(in cluster: Cluster) async throws -> ChannelStart?
  /// Returns once the message is accepted.
  func deliver(_ message: OwnerMessage) async throws
}

/// The event after which a channel gets messages.
struct ChannelStart: Equatable {
  let index: UInt64
  /// Whether an earlier record of the channel was about another receiver.
  let voidsEarlierRecords: Bool
}

/// The setting `notify.to`.
struct URLChannel: MessageChannel {
  let kind = DeliveryRecord.Channel.url
  let condition = Ping.messageCondition
  let duty = "send messages to notify.to"
  let fix = "check that receiver, or name another: muster set notify.to=URL"
  let agent: any NodeAccess
  /// Every server keeps it in memory, for a time without a quorum or a disk.
  var receiver: Receiver?

  var needsReminders: Bool { receiver?.url.isAlertmanager == true }

  mutating func start(in cluster: Cluster) async throws -> ChannelStart? {
    guard let digest = cluster.setup[\.notifyURL],
      let setting = cluster.setup.settings[SettingTable.rows.notifyURL.name]
    else { return nil }
    if receiver?.digest != digest { receiver = try await Receiver(digest, on: agent) }
    return ChannelStart(index: setting.index, voidsEarlierRecords: true)
  }

  func deliver(_ message: OwnerMessage) async throws {
    guard let receiver else { throw Failure("notify.to is not set") }
    try await receiver.send(ReceiverRequest(message, to: receiver.url))
  }
}

/// The hook `incident`.
struct HookChannel: MessageChannel {
  let kind = DeliveryRecord.Channel.hook
  let condition: ConditionID = "incident-hook"
  let duty = "run the hook incident"
  let fix = "for the hook's output, on that node: journalctl -u muster --grep 'hook incident'"
  let needsReminders = false
  let agent: any NodeAccess

  func start(in cluster: Cluster) -> ChannelStart? {
    agent.hooksStart.map { ChannelStart(index: $0, voidsEarlierRecords: false) }
  }

  func deliver(_ message: OwnerMessage) async throws {
    try await agent.runIncidentHook(message)
  }
}
