// Tables as kubectl prints them: columns as wide as their widest cell, three spaces between them,
// no trailing spaces.

/// A table of text.
package struct TextTable: Hashable, Sendable {
  package var header: [String]
  package var rows: [[String]]

  package init(header: [String], rows: [[String]] = []) {
    self.header = header
    self.rows = rows
  }

  /// The width of each column.
  var widths: [Int] {
    let lines = [header] + rows
    var widths = Array(repeating: 0, count: lines.map(\.count).max() ?? 0)
    for line in lines {
      for (i, cell) in line.enumerated() { widths[i] = max(widths[i], cell.columns) }
    }
    return widths
  }

  /// The width of the whole table.
  var width: Int { widths.reduce(-3) { $0 + $1 + 3 } }

  /// Returns one line per row, indented by `indent` spaces and ending in a newline.
  package func render(indent: Int = 0) -> String {
    let widths = widths
    return ([header] + rows).map { line in
      var text = String(repeating: " ", count: indent)
      for (i, cell) in line.enumerated() {
        text += cell
        if i < line.count - 1 {
          text += String(repeating: " ", count: widths[i] - cell.columns + 3)
        }
      }
      while text.hasSuffix(" ") { text.removeLast() }
      return text + "\n"
    }.joined()
  }
}
