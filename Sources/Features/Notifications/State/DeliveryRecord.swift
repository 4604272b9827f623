/// What one channel has told the cluster's owner about trouble. All servers go on from there.
package struct DeliveryRecord: Hashable, Sendable {
  /// A way to the owner.
  package enum Channel: String, CaseIterable, Sendable {
    /// The setting `notify.to`.
    case url
    /// The hook `incident`.
    case hook
  }

  package var channel: Channel
  /// No incident that has ended up to this index needs a message.
  package var through: UInt64
  /// The troubles that the owner knows as open, by their first events and the last that made each
  /// worse; 0 is a lost quorum. Release 0.7.0 has the ids of incidents here. Sorted.
  package var open: [UInt64]

  package init(_ channel: Channel, through: UInt64, open: [UInt64] = []) {
    self.channel = channel
    self.through = through
    self.open = open
  }
}
