/// The form in which a cluster keeps variables: a comment, and lines `NAME='value'` or
/// `NAME="value"`. The value is all between the first and the last quote, and nothing is escaped.
package enum StoredVariables {
  /// Returns the file for these variables.
  package static func file(of variables: [String: String], comment: String) -> [UInt8] {
    let lines = variables.map { name, value in
      value.contains("'") ? "\(name)=\"\(value)\"\n" : "\(name)='\(value)'\n"
    }
    return Array(("# \(comment)\n" + lines.sorted().joined()).utf8)
  }

  /// Returns the variables of such a file.
  package static func read(_ bytes: [UInt8]) throws(TextError) -> [String: String] {
    var variables: [String: String] = [:]
    for (number, line) in zip(1..., try TextFile.decode(bytes).split(separator: "\n")).dropFirst() {
      let name = line.unicodeScalars.prefix { $0 != "=" }
      let quoted = line.unicodeScalars.dropFirst(name.count + 1)
      guard quoted.count > 2, quoted.first == quoted.last, ["\"", "'"].contains(quoted.first) else {
        throw TextError(line: number, "muster did not write this line. Set the credentials again")
      }
      variables[String(name)] = String(quoted.dropFirst().dropLast())
    }
    return variables
  }
}
