import CYAML

/// A parser event of libyaml.
struct YAMLEvent {
  enum Kind: Equatable {
    case scalar(String, isPlain: Bool)
    case alias(String)
    case listStart
    case mappingStart
    /// The end of the innermost list or mapping.
    case end
  }

  /// The maximum nesting of lists and mappings.
  static let depthLimit = 100

  var kind: Kind
  var anchor: String?
  var line: Int
  var column: Int
  /// The event's place in the text, in Unicode scalars.
  var range: Range<Int>

  /// Returns the events of the only document; none if there is no document.
  static func all(in text: String) throws(TextError) -> [YAMLEvent] {
    // libyaml's parser has a pointer to itself, so its address must not change.
    let parser = UnsafeMutablePointer<yaml_parser_t>.allocate(capacity: 1)
    defer { parser.deallocate() }
    guard yaml_parser_initialize(parser) == 1 else { throw TextError("there is no memory left") }
    defer { yaml_parser_delete(parser) }
    return try Array(text.utf8).withUnsafeBufferPointer { bytes throws(TextError) in
      yaml_parser_set_encoding(parser, YAML_UTF8_ENCODING)
      yaml_parser_set_input_string(parser, bytes.baseAddress, bytes.count)
      do throws(TextError) {
        return try all(of: parser)
      } catch {
        throw explained(error, in: text)
      }
    }
  }

  /// Adds the character to libyaml's error about an invalid character, which does not name it.
  private static func explained(_ error: TextError, in text: String) -> TextError {
    guard error.reason.contains("cannot start any token"), let line = error.line,
      let column = error.column,
      let found = text.split(separator: "\n", omittingEmptySubsequences: false)
        .dropFirst(line - 1).first?.unicodeScalars.dropFirst(column - 1).first
    else { return error }
    let name = found == "\t" ? "a tab; lines are indented by spaces" : "\"\(found)\""
    return TextError(line: line, column: column, "nothing can begin with \(name)")
  }

  private static func all(
    of parser: UnsafeMutablePointer<yaml_parser_t>
  ) throws(TextError) -> [YAMLEvent] {
    var events: [YAMLEvent] = []
    var depth = 0
    while true {
      var raw = yaml_event_t()
      guard yaml_parser_parse(parser, &raw) == 1 else { throw error(of: parser.pointee) }
      defer { yaml_event_delete(&raw) }
      if raw.type == YAML_STREAM_END_EVENT { return events }
      let line = raw.start_mark.line + 1
      if raw.type == YAML_DOCUMENT_START_EVENT, !events.isEmpty {
        throw TextError(line: line, "a second document begins here; a file holds one")
      }
      guard let event = YAMLEvent(raw) else { continue }
      switch event.kind {
      case .listStart, .mappingStart: depth += 1
      case .end: depth -= 1
      case .scalar, .alias: break
      }
      guard depth <= depthLimit else {
        throw TextError(
          line: line, column: event.column,
          "more than \(depthLimit) lists and mappings inside each other")
      }
      events.append(event)
    }
  }

  /// Converts an event; nil for the start and end of the stream and of documents.
  private init?(_ event: yaml_event_t) {
    switch event.type {
    case YAML_SCALAR_EVENT:
      let scalar = event.data.scalar
      let bytes = UnsafeBufferPointer(start: scalar.value, count: scalar.length)
      kind = .scalar(
        String(decoding: bytes, as: UTF8.self), isPlain: scalar.style == YAML_PLAIN_SCALAR_STYLE)
      anchor = Self.name(scalar.anchor)
    case YAML_ALIAS_EVENT: kind = .alias(Self.name(event.data.alias.anchor) ?? "")
    case YAML_SEQUENCE_START_EVENT:
      kind = .listStart
      anchor = Self.name(event.data.sequence_start.anchor)
    case YAML_MAPPING_START_EVENT:
      kind = .mappingStart
      anchor = Self.name(event.data.mapping_start.anchor)
    case YAML_SEQUENCE_END_EVENT, YAML_MAPPING_END_EVENT: kind = .end
    default: return nil
    }
    line = event.start_mark.line + 1
    column = event.start_mark.column + 1
    range = event.start_mark.index..<max(event.start_mark.index, event.end_mark.index)
  }

  private static func name(_ pointer: UnsafePointer<yaml_char_t>?) -> String? {
    pointer.map { String(cString: $0) }
  }

  private static func error(of parser: yaml_parser_t) -> TextError {
    let problem = parser.problem.map { String(cString: $0) } ?? "there is no memory left"
    // The context names the incomplete value, as in "while parsing a flow sequence".
    let context = parser.context.map { " \(String(cString: $0))" } ?? ""
    return TextError(
      line: parser.problem_mark.line + 1, column: parser.problem_mark.column + 1,
      problem + context)
  }
}
