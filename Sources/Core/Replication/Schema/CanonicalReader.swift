// A fast decoder for frequent events, which takes a quarter of the general decoder's time. That
// matters when a log of a million events is replayed. It reads only bytes exactly as `encoded`
// writes them. Everything else is left to the general decoder, which alone decides what is
// malformed.

import Basics
import Membership

extension Envelope {
  /// Reads a frequent kind of event, as written by `encoded`. Returns nil for anything else, which
  /// `init(decoding:)` then reads.
  init?(canonical bytes: [UInt8]) {
    var input = CanonicalReader(bytes)
    let time = input.varint(tag: 0x08)
    let high = input.fixed(tag: 0x11)
    let low = input.fixed(tag: 0x19)
    let fingerprint = input.fixed(tag: 0x21)
    let actor = input.text(tag: 0x2a)
    let reason = input.text(tag: 0x32)
    guard let tag = input.rawVarint(), tag & 7 == 2, tag > 16 << 3, let end = input.fieldEnd(),
      end == bytes.count, let type = EventType(rawValue: Int(tag >> 3) - 16),
      let event = input.event(type), input.isDone
    else { return nil }
    self.init(
      time: Timestamp(milliseconds: Int64(bitPattern: time)),
      command: CommandID(high: high, low: low), fingerprint: fingerprint, actor: actor,
      reason: reason, event: event)
  }
}

/// Reads fields in the order of their numbers, each at most once and in its shortest form.
private struct CanonicalReader {
  private let bytes: [UInt8]
  private var position = 0
  private var end: Int
  /// Whether a field was not as `encoded` writes it.
  private var isNoncanonical = false

  init(_ bytes: [UInt8]) {
    self.bytes = bytes
    end = bytes.count
  }

  /// Whether all bytes are read, and were as `encoded` writes them.
  var isDone: Bool { position == bytes.count && !isNoncanonical }

  // MARK: Fields

  mutating func rawVarint() -> UInt64? {
    try? Varint.read(at: &position, end: end, .canonical) { bytes[$0] }
  }

  /// Reads a field's length and returns the offset where the field ends.
  mutating func fieldEnd() -> Int? {
    guard let count = rawVarint(), count <= UInt64(end - position) else { return nil }
    return position + Int(count)
  }

  mutating func consume(_ tag: UInt8) -> Bool {
    guard position < end, bytes[position] == tag else { return false }
    position += 1
    return true
  }

  /// Reads a number; 0 if the field is absent. `encoded` never writes a 0.
  mutating func varint(tag: UInt8) -> UInt64 {
    guard consume(tag) else { return 0 }
    guard let value = rawVarint(), value != 0 else {
      isNoncanonical = true
      return 0
    }
    return value
  }

  mutating func flag(tag: UInt8) -> Bool {
    let value = varint(tag: tag)
    if value > 1 { isNoncanonical = true }
    return value == 1
  }

  mutating func fixed(tag: UInt8) -> UInt64 {
    guard consume(tag) else { return 0 }
    guard end - position >= 8 else {
      isNoncanonical = true
      return 0
    }
    defer { position += 8 }
    return bytes.span.word(at: position).byteSwapped
  }

  mutating func text(tag: UInt8) -> String {
    guard consume(tag) else { return "" }
    guard let stop = fieldEnd(), stop > position,
      let text = String(utf8: bytes.span.extracting(position..<stop))
    else {
      isNoncanonical = true
      return ""
    }
    position = stop
    return text
  }

  /// Reads a nested message; nil if it is absent or is not read to its end.
  mutating func message<Value>(
    tag: UInt8, _ read: (inout CanonicalReader) -> Value?
  ) -> Value? {
    guard consume(tag) else { return nil }
    guard let stop = fieldEnd() else {
      isNoncanonical = true
      return nil
    }
    let outer = end
    end = stop
    defer { end = outer }
    guard let value = read(&self), position == stop else {
      isNoncanonical = true
      return nil
    }
    return value
  }

  // MARK: Events

  mutating func event(_ type: EventType) -> Event? {
    switch type {
    case .tokenIssued: return tokenIssued().map(Event.tokenIssued)
    case .tokenRevoked:
      return (try? tokenID(varint(tag: 0x08), "")).map { .tokenRevoked(TokenRevoked(id: $0)) }
    case .nodeJoined:
      guard let node = message(tag: 0x0a, { $0.nodeRecord() }),
        let token = try? tokenID(varint(tag: 0x10), "")
      else { return nil }
      return .nodeJoined(NodeJoined(node: node, token: token, bundle: digest(tag: 0x1a)))
    case .endpointRefreshed: return endpointRefreshed()
    case .leaderElected: return leaderElected().map(Event.leaderElected)
    case .nodeLeft: return node().map { .nodeLeft(NodeLeft(node: $0)) }
    case .nodeRemoved:
      guard let node = node() else { return nil }
      return .nodeRemoved(NodeRemoved(node: node, forced: flag(tag: 0x10)))
    case .nodeSuspected: return node().map { .nodeSuspected(NodeSuspected(node: $0)) }
    case .nodeRecovered: return node().map { .nodeRecovered(NodeRecovered(node: $0)) }
    default: return nil
    }
  }

  private mutating func node() -> NodeID? {
    let value = fixed(tag: 0x09)
    return value == 0 ? nil : NodeID(value)
  }

  private mutating func leaderElected() -> LeaderElected? {
    guard let node = node() else { return nil }
    let name = text(tag: 0x12)
    let cause = LeaderElected.Cause(rawValue: name)
    guard cause != nil || name.isEmpty else { return nil }
    let time = Int64(bitPattern: varint(tag: 0x18))
    return LeaderElected(
      node: node, cause: cause, lastContact: time == 0 ? nil : Timestamp(milliseconds: time))
  }

  mutating func tokenIssued() -> TokenIssued? {
    guard let id = try? tokenID(varint(tag: 0x08), "") else { return nil }
    var secrets: [TokenIssued.Secret] = []
    secrets.reserveCapacity(2)
    while position < end, bytes[position] == 0x12 {
      guard let secret = message(tag: 0x12, { $0.secret() }) else { return nil }
      secrets.append(secret)
    }
    guard let uses = UInt32(exactly: varint(tag: 0x18)) else { return nil }
    var expires: Timestamp?
    if consume(0x20) {
      guard let value = rawVarint() else { return nil }
      expires = Timestamp(milliseconds: Int64(bitPattern: value))
    }
    return TokenIssued(id: id, secrets: secrets, uses: uses, expires: expires)
  }

  private mutating func secret() -> TokenIssued.Secret? {
    guard let hash = digest(tag: 0x0a), consume(0x12), let stop = fieldEnd() else { return nil }
    var roles: [NodeRole] = []
    while position < stop {
      guard let role = NodeRole(rawValue: bytes[position]) else { return nil }
      roles.append(role)
      position += 1
    }
    return TokenIssued.Secret(hash: hash, roles: roles)
  }

  private mutating func digest(tag: UInt8) -> Digest? {
    guard consume(tag) else { return nil }
    guard let stop = fieldEnd(), stop - position == 32 else {
      isNoncanonical = true
      return nil
    }
    defer { position = stop }
    let start = position
    let span = bytes.span
    return Digest(words: [4 of UInt64] { span.word(at: start + 8 * $0) })
  }

  private mutating func endpointRefreshed() -> Event? {
    guard let node = node(), let endpoints = message(tag: 0x12, { $0.endpoints() }) else {
      return nil
    }
    let ready = flag(tag: 0x18)
    return .endpointRefreshed(
      EndpointRefreshed(
        node: node, endpoints: endpoints, apiserverReady: ready, version: text(tag: 0x22)))
  }

  private mutating func nodeRecord() -> NodeRecord? {
    guard let id = node() else { return nil }
    let name = text(tag: 0x12)
    guard !name.isEmpty, let raw = UInt8(exactly: varint(tag: 0x18)),
      let role = NodeRole(rawValue: raw), let endpoints = message(tag: 0x22, { $0.endpoints() }),
      let key = digest(tag: 0x2a)
    else { return nil }
    let domain = text(tag: 0x32)
    return NodeRecord(
      id: id, name: name, role: role, endpoints: endpoints, key: key, failureDomain: domain,
      version: text(tag: 0x3a))
  }

  private mutating func endpoints() -> Endpoints? {
    guard let cluster = message(tag: 0x0a, { $0.address() }) else { return nil }
    let datastore = message(tag: 0x12) { $0.address() }
    let apiserver = message(tag: 0x1a) { $0.address() }
    var extra: [Address] = []
    while position < end, bytes[position] == 0x22 {
      guard let address = message(tag: 0x22, { $0.address() }) else { return nil }
      extra.append(address)
    }
    return Endpoints(cluster: cluster, datastore: datastore, apiserver: apiserver, extra: extra)
  }

  private mutating func address() -> Address? {
    let begin = position
    if let host = ipv4(), let port = UInt16(exactly: varint(tag: 0x10)) {
      return Address(host: host, port: port)
    }
    position = begin
    guard let host = try? Host(parsing: text(tag: 0x0a)),
      let port = UInt16(exactly: varint(tag: 0x10))
    else { return nil }
    return Address(host: host, port: port)
  }

  /// Reads an IPv4 address in its usual notation. Returns nil for anything else, which `Host` then
  /// parses.
  private mutating func ipv4() -> Host? {
    guard consume(0x0a), let stop = fieldEnd() else { return nil }
    var value = UInt32(0)
    var octet = UInt32(0)
    var digits = 0
    var dots = 0
    while position < stop {
      let byte = bytes[position]
      position += 1
      if byte == UInt8(ascii: "."), digits > 0, dots < 3 {
        value = value << 8 | octet
        octet = 0
        digits = 0
        dots = dots + 1
      } else if (48...57).contains(byte), digits == 0 || octet > 0 {
        octet = octet * 10 + UInt32(byte - 48)
        digits += 1
        guard octet <= 255 else { return nil }
      } else {
        return nil
      }
    }
    return dots == 3 && digits > 0 ? .ipv4(value << 8 | octet) : nil
  }
}
