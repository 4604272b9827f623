import CYAML

/// Writes encoded values with libyaml.
struct YAMLWriter {
  /// Texts that a reader takes for a Boolean, a number, a time or null if they have no quotes.
  private let ambiguous =
    #/
    yes|Yes|YES|no|No|NO|true|True|TRUE|false|False|FALSE|on|On|ON|off|Off|OFF
    |~|null|Null|NULL||<<|=
    |[-+]?0b[01_]+|[-+]?0o[0-7_]+|[-+]?0x[0-9a-fA-F_]+
    |[-+]?[0-9][0-9_]*(?:\.[0-9_]*)?(?:[eE][-+]?[0-9]+)?|\.[0-9_]+(?:[eE][-+][0-9]+)?
    |[-+]?[1-9][0-9_]*(?::[0-5]?[0-9])+|[-+]?[0-9][0-9_]*(?::[0-5]?[0-9])+\.[0-9_]*
    |[-+]?\.(?:inf|Inf|INF)|\.(?:nan|NaN|NAN)
    |[0-9]{4}-[0-9]{2}-[0-9]{2}
    |[0-9]{4}-[0-9]{1,2}-[0-9]{1,2}(?:[Tt]|[\ \t]+)[0-9]{1,2}:[0-9]{2}:[0-9]{2}(?:\.[0-9]*)?
      (?:[\ \t]*(?:Z|[-+][0-9]{1,2}(?::[0-9]{2})?))?
    /#
  private let emitter: UnsafeMutablePointer<yaml_emitter_t>

  static func text(of value: EncodedValue) throws(TextError) -> String {
    // libyaml's emitter has pointers into itself, so its address must not change.
    let emitter = UnsafeMutablePointer<yaml_emitter_t>.allocate(capacity: 1)
    defer { emitter.deallocate() }
    guard yaml_emitter_initialize(emitter) == 1 else { throw TextError("there is no memory left") }
    defer { yaml_emitter_delete(emitter) }
    var output: [UInt8] = []
    try withUnsafeMutablePointer(to: &output) { output throws(TextError) in
      yaml_emitter_set_output(
        emitter,
        { output, bytes, count in
          output?.assumingMemoryBound(to: [UInt8].self).pointee
            .append(contentsOf: UnsafeBufferPointer(start: bytes, count: count))
          return 1
        }, output)
      let writer = YAMLWriter(emitter: emitter)
      try writer.emit { yaml_stream_start_event_initialize(&$0, YAML_UTF8_ENCODING) }
      try writer.emit { yaml_document_start_event_initialize(&$0, nil, nil, nil, 1) }
      try writer.write(value)
      try writer.emit { yaml_document_end_event_initialize(&$0, 1) }
      try writer.emit { yaml_stream_end_event_initialize(&$0) }
    }
    return String(decoding: output, as: UTF8.self)
  }

  private init(emitter: UnsafeMutablePointer<yaml_emitter_t>) { self.emitter = emitter }

  private func write(_ value: EncodedValue) throws(TextError) {
    switch value.kind {
    case .plain(let text): try scalar(text, YAML_PLAIN_SCALAR_STYLE)
    case .text(let text): try self.text(text)
    case .list:
      try emit { yaml_sequence_start_event_initialize(&$0, nil, nil, 1, YAML_ANY_SEQUENCE_STYLE) }
      for item in value.items { try write(item.value) }
      try emit { yaml_sequence_end_event_initialize(&$0) }
    case .mapping:
      try emit { yaml_mapping_start_event_initialize(&$0, nil, nil, 1, YAML_ANY_MAPPING_STYLE) }
      for item in value.items {
        try self.text(item.key)
        try write(item.value)
      }
      try emit { yaml_mapping_end_event_initialize(&$0) }
    }
  }

  /// Writes a text, with quotes only if it needs them.
  private func text(_ text: String) throws(TextError) {
    let isAmbiguous = text.wholeMatch(of: ambiguous) != nil
    try scalar(text, isAmbiguous ? YAML_SINGLE_QUOTED_SCALAR_STYLE : YAML_ANY_SCALAR_STYLE)
  }

  private func scalar(_ text: String, _ style: yaml_scalar_style_t) throws(TextError) {
    let bytes = Array(text.utf8)
    try emit { yaml_scalar_event_initialize(&$0, nil, nil, bytes, Int32(bytes.count), 1, 1, style) }
  }

  private func emit(_ initialize: (inout yaml_event_t) -> Int32) throws(TextError) {
    var event = yaml_event_t()
    guard initialize(&event) == 1, yaml_emitter_emit(emitter, &event) == 1 else {
      throw TextError(
        emitter.pointee.problem.map { String(cString: $0) } ?? "there is no memory left")
    }
  }
}
