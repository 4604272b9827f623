/// A holder's answer when the leader has it renew its floating addresses.
package struct RenewalAnswer: Codable, Sendable {
  /// The indexes of the grants that it has given up lately.
  package var released: [UInt64] = []
  /// Why it cannot keep an address, by address.
  package var declined: [String: String] = [:]
  /// Whether it is about to stop.
  package var isResigning: Bool = false
  /// Whether it waits for the lease of a previous holder to end.
  package var isWaiting: Bool = false

  package init() {}
}
