// Prints a value as JSON, with the fields in their order.

extension JSONValue {
  /// JSON indented by two spaces, with a final newline.
  package var json: String {
    var text = ""
    writeJSON(to: &text, depth: 0)
    return text + "\n"
  }

  /// JSON on one line without spaces, with a final newline.
  package var line: String {
    var text = ""
    writeLine(to: &text)
    return text + "\n"
  }

  private func writeLine(to text: inout String) {
    switch self {
    case .object(let fields):
      text += "{"
      for (i, field) in fields.enumerated() {
        text += (i == 0 ? "" : ",") + JSONValue.quote(field.0) + ":"
        field.1.writeLine(to: &text)
      }
      text += "}"
    case .array(let values):
      text += "["
      for (i, value) in values.enumerated() {
        if i > 0 { text += "," }
        value.writeLine(to: &text)
      }
      text += "]"
    default: text += scalar
    }
  }

  private func writeJSON(to text: inout String, depth: Int) {
    func items(_ count: Int, _ ends: (String, String), _ write: (Int) -> Void) {
      guard count > 0 else {
        text += ends.0 + ends.1
        return
      }
      text += ends.0 + "\n"
      for i in 0..<count {
        text += String(repeating: "  ", count: depth + 1)
        write(i)
        text += i == count - 1 ? "\n" : ",\n"
      }
      text += String(repeating: "  ", count: depth) + ends.1
    }
    switch self {
    case .object(let fields):
      items(fields.count, ("{", "}")) { i in
        text += JSONValue.quote(fields[i].0) + ": "
        fields[i].1.writeJSON(to: &text, depth: depth + 1)
      }
    case .array(let values):
      items(values.count, ("[", "]")) { values[$0].writeJSON(to: &text, depth: depth + 1) }
    default: text += scalar
    }
  }

  private var scalar: String {
    switch self {
    case .string(let value): JSONValue.quote(value)
    case .number(let value): "\(value)"
    case .fraction(let value): "\(value)"
    case .bool(let value): value ? "true" : "false"
    case .null, .object, .array: "null"
    }
  }

  /// Returns a string as a JSON literal.
  package static func quote(_ text: String) -> String {
    var out = "\""
    for scalar in text.unicodeScalars {
      switch scalar {
      case "\"": out += "\\\""
      case "\\": out += "\\\\"
      case "\n": out += "\\n"
      default:
        if scalar.value < 32 || (0x7f...0x9f).contains(scalar.value) {
          let digits = String(scalar.value, radix: 16)
          out += "\\u" + String(repeating: "0", count: 4 - digits.count) + digits
        } else {
          out.unicodeScalars.append(scalar)
        }
      }
    }
    return out + "\""
  }
}
