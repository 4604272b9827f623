// Reads options from agent.yaml and the environment, by the names of the agent's flags. A wrong
// value prevents the start. An unknown key in the file is ignored, and the log, `status` and
// `doctor` report it.

package import Basics
import Membership
package import Platform
import Replay

extension AgentOptions {
  private static let names = OptionDefinition.all.map(\.name).sorted()

  /// Fills in missing options from variables like `MUSTER_CLUSTER_PORT`.
  /// - Throws: `Failure` (exit code 2) that names the variable.
  package mutating func fill(
    _ options: [OptionDefinition] = OptionDefinition.all, environment: (String) -> String?
  ) throws(Failure) {
    for option in options where option.text(in: self) == nil {
      guard let text = environment(option.variable) else { continue }
      func wrong(_ expected: String) -> Failure {
        Failure("\(option.variable) is \"\(text)\", \(expected) is expected", .usage)
      }
      switch option.property {
      case .text(let path, _), .directory(let path): self[keyPath: path] = text
      case .list(let path, _): self[keyPath: path] = TypedValue.items(text).filter { !$0.isEmpty }
      case .number(let path, _):
        guard let number = Int(text) else { throw wrong("a number") }
        self[keyPath: path] = number
      case .boolean(let path):
        guard let truth = TypedValue.truth(text) else { throw wrong("true or false") }
        self[keyPath: path] = truth
      }
      fromEnvironment.insert(option.name)
    }
  }

  /// Fills in missing options from the text of `agent.yaml`.
  /// - Throws: `Failure` (exit code 2) with file and line.
  mutating func fill(from bytes: [UInt8], file: String) throws(Failure) {
    do throws(TextError) {
      guard let root = try YAMLDocument(bytes).root, !root.isNull else { return }
      guard let fields = root.fields else {
        throw TextError(
          line: root.line, "each line is an option and its value: cluster-port: 25000")
      }
      for field in fields {
        if try take(field) { locations[field.key] = "\(file):\(field.line)" }
      }
      unknownKeys = fields.filter { !Self.names.contains($0.key) }.map {
        "\(file):\($0.line): \(quoted($0.key)) is no option and is not used; "
          + "the nearest one is \(nearest($0.key, in: Self.names)[0])"
      }
    } catch {
      throw Failure(file, error, .usage)
    }
  }

  /// - Returns: whether the value is used: the field has one, and no flag or variable overrides it.
  private mutating func take(_ field: YAMLNode.Field) throws(TextError) -> Bool {
    let value = field.value
    if value.isNull { return false }
    func wrong(_ expected: String) -> TextError {
      let given = value.text.map { " \(quoted($0))," } ?? ""
      return TextError(line: field.line, "\(field.key):\(given) \(expected) is expected")
    }
    switch OptionDefinition.all.first(where: { $0.name == field.key })?.property {
    case nil: return false
    case .text(let path, _), .directory(let path):
      guard let text = value.text else { throw wrong("one value") }
      return fill(path, text)
    case .number(let path, _):
      guard let number = value.text.flatMap({ Int($0.filter { $0 != "_" }) }) else {
        throw wrong("a number")
      }
      return fill(path, number)
    case .boolean(let path):
      guard let truth = value.bool else { throw wrong("true or false") }
      return fill(path, truth)
    case .list(let path, _):
      guard self[keyPath: path].isEmpty else { return false }
      let texts = (value.list ?? [value]).compactMap(\.text)
      guard texts.count == value.list?.count ?? 1 else { throw wrong("a list of texts") }
      self[keyPath: path] = texts
      return true
    }
  }

  private mutating func fill<Value>(_ path: OptionDefinition.Path<Value?>, _ value: Value) -> Bool {
    guard self[keyPath: path] == nil else { return false }
    self[keyPath: path] = value
    return true
  }

  /// Runs a check of the options. If a failure names an option from the file, adds its file and
  /// line.
  package func locating<Result>(_ check: () throws -> Result) throws -> Result {
    do {
      return try check()
    } catch var failure as Failure {
      // The first option in the message is the wrong one; others are advice.
      if let start = failure.message.firstRange(of: "--")?.upperBound {
        let key = failure.message[start...].prefix { $0.isLetter || $0.isNumber || $0 == "-" }
        if let place = locations[String(key)] { failure.message = "\(place): \(failure.message)" }
      }
      throw failure
    }
  }
}

extension Failure {
  /// Creates a failure for an unusable file, with the line of the error.
  package init(_ file: String, _ error: TextError, _ exitCode: ExitStatus = .damaged) {
    self.init("\(file)\(error)", exitCode)
  }
}
