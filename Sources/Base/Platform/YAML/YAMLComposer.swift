/// Builds a tree of values from libyaml's events. Rejects duplicate keys, and aliases that turn a
/// small file into a huge tree.
struct YAMLComposer {
  /// The maximum number of values that all aliases together may expand to.
  static let aliasLimit = 10_000

  private let events: [YAMLEvent]
  private var next = 0
  /// The number of values so far, and how many of them come from aliases.
  private var count = 0
  private var aliased = 0
  private var anchors: [String: (node: YAMLNode, count: Int)] = [:]

  init(events: [YAMLEvent]) { self.events = events }

  /// Returns the root of the only document; nil if there is none.
  mutating func document() throws(TextError) -> YAMLNode? {
    guard !events.isEmpty else { return nil }
    return try node()
  }

  /// Returns the value that starts at the next event. `YAMLEvent` has limited its depth.
  private mutating func node() throws(TextError) -> YAMLNode {
    let event = events[next]
    next += 1
    let countBefore = count
    count += 1
    var end = event.range.upperBound
    let content: YAMLNode.Content
    switch event.kind {
    case .alias(let name): return try resolveAlias(name, at: event)
    case .scalar(let text, let isPlain):
      if isPlain { try TextFile.requireStraightQuotes(text[...], line: event.line) }
      content = .text(text, isPlain: isPlain)
    case .listStart:
      var items: [YAMLNode] = []
      while events[next].kind != .end { items.append(try node()) }
      content = .list(items)
    case .mappingStart:
      content = .mapping(try fields())
    case .end: preconditionFailure("libyaml ended a list or mapping that it had not begun")
    }
    if event.kind == .listStart || event.kind == .mappingStart {
      end = events[next].range.upperBound
      next += 1
    }
    let node = YAMLNode(
      content: content, line: event.line, column: event.column,
      range: event.range.lowerBound..<end)
    if let anchor = event.anchor { anchors[anchor] = (node, count - countBefore) }
    return node
  }

  private mutating func fields() throws(TextError) -> [YAMLNode.Field] {
    var fields: [YAMLNode.Field] = []
    var seen: Set<String> = []
    while events[next].kind != .end {
      let key = try node()
      guard case .text(let name, _) = key.content else {
        throw TextError(line: key.line, column: key.column, "a key must be a text")
      }
      guard seen.insert(name).inserted else {
        throw TextError(line: key.line, column: key.column, "the key \(name) stands here twice")
      }
      fields.append(YAMLNode.Field(key: name, line: key.line, value: try node()))
    }
    return fields
  }

  private mutating func resolveAlias(_ name: String, at event: YAMLEvent) throws(TextError)
    -> YAMLNode
  {
    guard let anchor = anchors[name] else {
      throw TextError(
        line: event.line, column: event.column, "the alias *\(name) has no anchor &\(name) above it"
      )
    }
    aliased += anchor.count
    count += anchor.count - 1
    guard aliased <= Self.aliasLimit else {
      throw TextError(
        line: event.line, column: event.column,
        "aliases stand for more than \(Self.aliasLimit) values here")
    }
    return anchor.node
  }
}
