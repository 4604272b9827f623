// A TLS client's first message can be resent to another server: no key is agreed yet and nothing
// was requested (RFC 8446, 4.1.2). Everything after it is sent once.

/// The bytes from a client so far, while they are a ClientHello or the beginning of one.
struct ClientHello {
  /// A TLS record has a header and at most 16 KiB.
  static let limit = 5 + 16384
  private(set) var bytes: [UInt8] = []

  /// Whether the ClientHello is complete.
  private(set) var isComplete = false

  var isEmpty: Bool { bytes.isEmpty }

  /// Appends more bytes from the client.
  /// - Returns: false if the bytes are not a ClientHello, or are more than one.
  mutating func append(_ more: some Collection<UInt8>) -> Bool {
    guard bytes.count + more.count <= Self.limit else { return false }
    bytes += more
    guard let type = bytes.first else { return true }
    // A record of type handshake, version 3.x; in it a message of type ClientHello.
    guard type == 22 else { return false }
    if bytes.count > 1, bytes[1] != 3 { return false }
    guard bytes.count > 4 else { return true }
    let length = 5 + Int(bytes[3]) << 8 + Int(bytes[4])
    guard length > 5, length <= Self.limit, bytes.count <= length else { return false }
    if bytes.count > 5, bytes[5] != 1 { return false }
    isComplete = bytes.count == length
    return true
  }
}
