// The tables of `status` and `nodes` on a terminal.

import Membership

extension NodeTable {
  /// The columns that a narrow terminal leaves out, in this order.
  private static let optionalColumns = ["ADDRESS", "DOMAIN", "VERSION", "AGE"]

  /// Returns what `muster nodes` prints. The wide table has every column on any screen.
  package func text(wide: Bool, on screen: Screen) -> String {
    var table = table(wide: wide)
    guard screen.isTerminal else {
      guard rows.contains(where: { $0.reason != nil }) else { return table.render() }
      // Each line stays one node, for programs that read the table.
      table.header.append("REASON")
      table.rows = zip(table.rows, rows).map { $0 + [$1.reason ?? "-"] }
      return table.render()
    }
    if !wide {
      table.header.append("CONTACT")
      table.rows = table.rows.map { $0 + [""] }
    }
    return decorated(table, on: screen, width: wide ? nil : screen.width)
      + reasons.map { screen.wrapped($0) + "\n" }.joined()
  }

  /// Returns a table that has a row for each node, with marks and colours, fitted to `width`.
  func decorated(_ plain: TextTable, on screen: Screen, width: Int?) -> String {
    var table = plain
    for (column, title) in plain.header.enumerated() {
      if title.hasSuffix("CONTACT") {
        table.header[column] = "LAST SEEN"
        for (i, row) in rows.enumerated() { table.rows[i][column] = row.lastSeen }
      } else if title == "STATE" || title == "STATUS" {
        for (i, row) in rows.enumerated() {
          table.rows[i][column] = screen.painted(plain.rows[i][column], row.stateColour)
        }
      }
    }
    // A mark and a space come before each row.
    let room = (width ?? .max) - 2
    for title in Self.optionalColumns where table.width > room {
      guard let column = table.header.firstIndex(of: title) else { continue }
      table.header.remove(at: column)
      for i in rows.indices { table.rows[i].remove(at: column) }
    }
    let nameLimit = max(9, table.widths[0] - max(0, table.width - room))
    table.header[0] = "  " + table.header[0]
    for (i, row) in rows.enumerated() {
      table.rows[i][0] = screen.marked(table.rows[i][0].shortened(to: nameLimit), row.mark)
    }
    return table.render()
  }
}

extension NodeRow {
  fileprivate var mark: ScreenMark {
    if stateColour == .red { return .failed }
    if role == .worker || state == .left { return .neutral }
    if isLeader { return .leader }
    return datastoreRole == .voter ? .voter : datastoreRole == .standby ? .standby : .other
  }

  fileprivate var stateColour: Screen.Colour? {
    if isStarting || isStopped { return .yellow }
    return switch state {
    case .ready: .green
    case .notReady, .suspected: .red
    case .joining, .maintenance, .leaving, .removing, .demoting: .yellow
    case .unknown, .left: nil
    }
  }

  /// A new leader has never had contact with a dead node, but knows since when it is suspected.
  fileprivate var lastSeen: String {
    if isHere { return "now" }
    if let contactAge { return Age(contactAge).ago }
    return suspicionAge.map { "over " + Age(max($0, .seconds(1))).ago } ?? "-"
  }
}
