// The two servers that are measured, and the few bytes in which they differ: the request for a
// durable write. Everything else of the generator is the same for both: the connections, TLS,
// HTTP/1.1, JSON, one request at a time for each client, the clock.

/// Which program answers.
enum Peer: String, Sendable {
  case muster
  case etcd
}

/// Draws requests that were never sent before.
struct Wishes {
  private let peer: Peer
  private let host: String
  private var random = SystemRandomNumberGenerator()

  init(_ peer: Peer, host: String) {
    self.peer = peer
    self.host = host
  }

  /// A whole HTTP request; `milliseconds` since 1970-01-01 UTC.
  mutating func next(at milliseconds: UInt64) -> [UInt8] {
    switch peer {
    case .muster:
      http("/v1/tokens", invitation(at: milliseconds))
    case .etcd:
      http("/v3/kv/put", put())
    }
  }

  private func http(_ path: String, _ json: String) -> [UInt8] {
    Array(
      ("POST \(path) HTTP/1.1\r\nhost: \(host)\r\ncontent-type: application/json\r\n"
        + "content-length: \(json.utf8.count)\r\n\r\n\(json)").utf8)
  }

  /// What `muster add-node` sends. Its event has about 136 bytes.
  private mutating func invitation(at milliseconds: UInt64) -> String {
    let id = hex(milliseconds << 16 | random.next() & 0xffff) + hex(random.next())
    return #"{"command":"\#(id)","uses":1,"ttlSeconds":86400}"#
  }

  /// A new key of 22 bytes and a value: together as large as an invitation's event.
  private mutating func put() -> String {
    #"{"key":"\#(base64(Array("bench/\(hex(random.next()))".utf8)))","value":"\#(Self.value)"}"#
  }

  private static let value = base64(Array(repeating: 0x2e, count: 114))

  /// Returns 16 digits.
  private func hex(_ number: UInt64) -> String {
    let digits = String(number, radix: 16)
    return String(repeating: "0", count: 16 - digits.utf8.count) + digits
  }
}

/// What became of a request.
enum Verdict: Equatable {
  case committed
  case failed(String)

  /// Both programs answer with 200 only once the write is committed.
  init(status: Int, body: [UInt8]) {
    self =
      status == 200
      ? .committed : .failed("HTTP \(status): \(String(decoding: body.prefix(200), as: UTF8.self))")
  }
}

/// RFC 4648, with padding.
func base64(_ bytes: [UInt8]) -> String {
  let digits = Array("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/".utf8)
  var out: [UInt8] = []
  for start in stride(from: 0, to: bytes.count, by: 3) {
    let group = bytes[start..<min(start + 3, bytes.count)]
    var word = group.reduce(0) { $0 << 8 | Int($1) }
    word <<= 8 * (3 - group.count)
    for place in 0..<4 {
      out.append(
        place <= group.count ? digits[word >> (18 - 6 * place) & 63] : UInt8(ascii: "="))
    }
  }
  return String(decoding: out, as: UTF8.self)
}
