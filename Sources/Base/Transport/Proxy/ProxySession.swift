// A client and its server, with the bytes that were read but not written yet, in both directions.

import Basics

/// The bytes on their way in one direction.
struct Flow {
  /// Whether the source may have bytes: set by an event, cleared when a read finds nothing.
  var readable = false
  /// Whether the source announced its end, so that reading goes on after a short read.
  var endAnnounced = false
  var writable = true
  /// Bytes that the target has not accepted yet.
  var pending: [UInt8] = []
  var offset = 0
  /// Consecutive reads that filled the buffer.
  var fullReads = 0
  /// Whether this is a large transfer, which goes through a pipe.
  var isLarge = false
  var pipe: Pipe?
  /// Whether the source's end of stream was read.
  var sourceEnded = false
  /// Whether the target was told of the end, or accepts nothing more.
  var targetEnded = false
  var total: UInt64 = 0

  mutating func keep(_ bytes: UnsafeRawBufferPointer) {
    pending = Array(bytes)
    offset = 0
    writable = false
  }
}

/// A client of the proxy, confined to its loop's thread.
final class ProxySession {
  enum Phase {
    /// A server was dialled and has not accepted yet.
    case connecting
    /// The server accepted and has sent nothing yet: the ClientHello can still go to another one.
    case awaitingFirstByte
    /// Bytes are forwarded both ways.
    case open
  }

  let slot: Int
  let client: Socket
  let clientSerial: UInt32
  var server: Socket?
  var serverSerial: UInt32 = 0
  var phase = Phase.connecting
  var backend: BackendTable.ID?
  var tried: [BackendTable.ID] = []
  /// A server that was given up only because it was slow. It gets a second try if all others fail.
  var slowServer: BackendTable.ID?
  /// The client's bytes so far, while they can be resent to another server.
  var hello: ClientHello? = ClientHello()
  var connectedAt = Instant.zero
  /// When the server last sent something.
  var lastReceivedAt = Instant.zero
  /// When the client last did.
  var lastSentAt = Instant.zero
  /// From the client to the server, and back.
  var up = Flow()
  var down = Flow()
  var isQueued = false
  var wasConnected = false

  init(slot: Int, client: Socket, serial: UInt32) {
    self.slot = slot
    self.client = client
    clientSerial = serial
  }
}
