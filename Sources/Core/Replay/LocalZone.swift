package import Basics

/// The rules of a time zone.
package struct LocalZone: Sendable {
  /// How far clocks are ahead of UTC at some time, and the abbreviation for that, like `CEST`.
  package typealias Rule = (offset: Duration, name: String)

  package static let utc = LocalZone(offset: .zero)

  /// Returns the rule that holds at a time.
  let rule: @Sendable (Timestamp) -> Rule

  package init(rule: @escaping @Sendable (Timestamp) -> Rule) { self.rule = rule }

  /// Creates a zone without daylight saving time.
  package init(offset: Duration) { rule = { _ in (offset, "") } }

  /// Returns the rules of the days before and after a time. They differ when the clocks change.
  func rules(around time: Timestamp) -> [Rule] { [rule(time - .day), rule(time + .day)] }

  /// Returns the moment at which the zone's clocks show what clocks in UTC show at `reading`. If
  /// they show it twice, it is the first time. If they skip it, the earlier offset applies.
  func moment(reading: Timestamp) -> Timestamp {
    let moments = rules(around: reading).map { reading - $0.offset }
    return moments.first { $0 + rule($0).offset == reading } ?? moments[0]
  }
}

extension Duration {
  static let day = Duration.seconds(86_400)
}
