/// A peer to dial: its id, address and key.
package struct PeerTarget: Hashable, Sendable {
  package var id: UInt64
  package var address: HostPort
  /// SHA-256 of the peer's public key (SubjectPublicKeyInfo), 32 bytes.
  package var keyDigest: [UInt8]

  package init(id: UInt64, address: HostPort, keyDigest: [UInt8]) {
    self.id = id
    self.address = address
    self.keyDigest = keyDigest
  }
}

/// The owner's decision on a peer's key and greeting.
package enum PeerAdmission: Sendable {
  /// The peer is this member.
  case accept(peer: UInt64)
  /// The peer may not connect. `reply` is sent before the connection closes; `reason` is for the
  /// log.
  case refuse(reply: [UInt8], reason: String)
}

/// A message between peers: a group and an opaque payload.
package struct LinkFrame: Hashable, Sendable {
  /// 0...253; the two highest numbers mark the links' own greetings and refusals.
  package var group: UInt8
  /// Never empty.
  package var payload: [UInt8]

  package init(group: UInt8 = 0, payload: [UInt8]) {
    self.group = group
    self.payload = payload
  }
}

/// The direction of a link. A node sends on links that it dialled (outbound) and receives on links
/// that its peers dialled (inbound).
package enum LinkDirection: String, Hashable, Sendable {
  case inbound, outbound
}

/// An event on a link; the events of one link arrive in order.
package enum LinkEvent: Sendable {
  /// Both sides exchanged greetings and admitted each other.
  case opened(peer: UInt64, direction: LinkDirection)
  /// An open link closed. Frames still queued are lost, unless it was closed after writing them.
  case closed(peer: UInt64, direction: LinkDirection, reason: LinkCloseReason)
  /// Frames of one peer, in the order in which it sent them; all that one read returned.
  case frames(peer: UInt64, [LinkFrame])
  /// The dialled peer refused this node; `reply` is its answer.
  case refused(peer: UInt64, reply: [UInt8])
  /// Frames were dropped: no open link, no room, or an invalid size or group.
  case dropped(peer: UInt64, frames: Int)
  /// Dialling did not open a link; `attempt` counts from 1 since the last link that lasted.
  case unreachable(peer: UInt64, reason: LinkCloseReason, attempt: Int)
  /// An inbound connection was not admitted; `from` is its address.
  case notAdmitted(from: String, reason: LinkCloseReason)
}

/// Why a link, or an attempt to open one, ended.
package enum LinkCloseReason: Hashable, Sendable, CustomStringConvertible {
  /// The peer closed the stream.
  case endOfStream
  /// The network or TLS failed.
  case failed(TransportError)
  /// A frame has this many payload bytes, more than the limit.
  case frameTooLarge(Int)
  /// A frame without payload.
  case emptyFrame
  /// A frame that is not allowed at this point.
  case unexpectedFrame(group: UInt8)
  /// No greeting arrived in time.
  case noGreeting
  /// The peer connected again, which replaces this connection.
  case replaced
  /// The owner closed it or removed the peer.
  case closedByOwner
  /// Its key is no longer allowed.
  case keyNotAllowed
  /// The owner refused the peer's greeting.
  case refusedPeer(String)
  /// The peer refused this node's greeting.
  case refusedByPeer
  /// The key is the expected one, but belongs to another member than the one dialled.
  case wrongPeer(UInt64)
  /// Too many connections are waiting for admission.
  case tooManyPendingConnections
  /// The links are being shut down.
  case shutdown

  package var description: String {
    switch self {
    case .endOfStream: "the other side closed it"
    case .failed(let error): error.description
    case .frameTooLarge(let bytes): "a frame of \(bytes) bytes is over the limit"
    case .emptyFrame: "an empty frame"
    case .unexpectedFrame(let group): "a frame of group \(group) where none may come"
    case .noGreeting: "no greeting in time"
    case .replaced: "the peer connected anew"
    case .closedByOwner: "no longer wanted"
    case .keyNotAllowed: "its key is no longer allowed"
    case .refusedPeer(let reason): "refused: \(reason)"
    case .refusedByPeer: "the peer refused us"
    case .wrongPeer(let id): "it says it is member \(id), which was not dialled"
    case .tooManyPendingConnections: "too many connections that were not admitted yet"
    case .shutdown: "shutting down"
    }
  }

  /// The label of this reason in metrics.
  package var label: String {
    switch self {
    case .endOfStream: "end-of-stream"
    case .failed(let error): error.kind.rawValue
    case .frameTooLarge: "frame-too-large"
    case .emptyFrame: "empty-frame"
    case .unexpectedFrame: "unexpected-frame"
    case .noGreeting: "no-greeting"
    case .replaced: "replaced"
    case .closedByOwner: "dismissed"
    case .keyNotAllowed: "key-not-allowed"
    case .refusedPeer: "refused-here"
    case .refusedByPeer: "refused-there"
    case .wrongPeer: "wrong-peer"
    case .tooManyPendingConnections: "too-many-strangers"
    case .shutdown: "shutdown"
    }
  }
}

/// The limits of the links.
package struct LinkLimits: Hashable, Sendable {
  /// The largest payload of a frame, in bytes, both ways.
  package var frameBytes = 16 << 20
  /// The largest greeting or refusal, in bytes; nothing larger is read before admission.
  package var greetingBytes = 64 << 10
  /// The most payload bytes queued for one peer.
  package var queueBytes = 64 << 20
  /// The most frames queued for one peer.
  package var queueFrames = 8192
  /// The most inbound connections that wait for admission; beyond that the oldest is closed.
  package var pendingConnections = 64
  /// The time to establish a TCP connection.
  package var connectTimeout: Duration = .seconds(1)
  /// The time from the TCP connection to the end of the greetings.
  package var greetingTimeout: Duration = .seconds(3)
  /// How long sent bytes may stay unacknowledged before the connection is closed.
  package var unacknowledgedTimeout: Duration = .seconds(5)
  /// The pause before the second redial; doubles up to `backoffLimit`.
  package var backoff: Duration = .milliseconds(50)
  package var backoffLimit: Duration = .seconds(1)

  package init() {}
}

/// Counters since the links were created.
package struct LinkCounters: Hashable, Sendable {
  package var framesSent: UInt64 = 0
  package var framesReceived: UInt64 = 0
  package var bytesSent: UInt64 = 0
  package var bytesReceived: UInt64 = 0
  package var framesDropped: UInt64 = 0
  package var dials: UInt64 = 0
  package var opened: UInt64 = 0
  /// Closed connections, by `LinkCloseReason.label`.
  package var closed: [String: UInt64] = [:]

  package init() {}
}
