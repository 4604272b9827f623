// A side link comes to the same port as a main link, and has to be served by another event loop.
// TLS cannot move between loops, so its connection begins with one plain byte. That byte only
// chooses the loop: the handshake and the admission follow there.

import Glibc
import NIOCore
import NIOPosix

/// What a `PeerLinks` is for.
enum LinkRole: Sendable {
  /// The only links of a node.
  case plain
  /// They offer side links, and pass those that arrive on.
  case main(passOn: @Sendable (SideConnection) -> Void)
  case side

  /// Main links agree on this name in the handshake (ALPN) if both ends have side links.
  static let sideProtocol = "muster-side/1"
}

/// An accepted connection of a side link, on its way to its event loop.
struct SideConnection: Sendable {
  /// No record of TLS begins with it.
  static let marker = UInt8(ascii: "S")

  /// The owner of this value has to close the socket.
  let socket: NIOBSDSocket.Handle
  /// What was read after the marker.
  let firstBytes: ByteBuffer
}

/// Begins a dialled connection with the marker.
final class MarkerWriter: ChannelInboundHandler {
  typealias InboundIn = ByteBuffer
  typealias OutboundOut = ByteBuffer

  func channelActive(context: ChannelHandlerContext) {
    // The handshake flushes it.
    context.write(wrapOutboundOut(ByteBuffer(integer: SideConnection.marker)), promise: nil)
    context.fireChannelActive()
  }
}

/// Takes an accepted connection out of its channel if it begins with the marker.
final class MarkerReader: ChannelInboundHandler {
  typealias InboundIn = ByteBuffer

  private var found: ((SideConnection) -> Void)?

  init(found: @escaping (SideConnection) -> Void) { self.found = found }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    guard let found else { return context.fireChannelRead(data) }
    self.found = nil
    var bytes = unwrapInboundIn(data)
    guard bytes.readInteger(as: UInt8.self) == SideConnection.marker else {
      return context.fireChannelRead(data)
    }
    do {
      found(SideConnection(socket: try Self.copyOfSocket(in: context), firstBytes: bytes))
    } catch {
      context.fireErrorCaught(error)
    }
    context.close(promise: nil)
  }

  func handlerRemoved(context: ChannelHandlerContext) { found = nil }

  private static func copyOfSocket(in context: ChannelHandlerContext) throws -> NIOBSDSocket.Handle
  {
    let copy = try context.pipeline.syncOperations.withUnsafeTransportIfAvailable(
      of: NIOBSDSocket.Handle.self
    ) { fcntl($0, F_DUPFD_CLOEXEC, 0) }
    guard let copy, copy >= 0 else { throw IOError(errnoCode: errno, reason: "copy the socket") }
    return copy
  }
}

/// Gives a channel what was read from its socket before the channel existed.
final class FirstBytesReader: ChannelInboundHandler {
  typealias InboundIn = ByteBuffer
  typealias InboundOut = ByteBuffer

  private let bytes: ByteBuffer

  init(_ bytes: ByteBuffer) { self.bytes = bytes }

  func channelActive(context: ChannelHandlerContext) {
    context.fireChannelActive()
    guard bytes.readableBytes > 0 else { return }
    context.fireChannelRead(wrapInboundOut(bytes))
    context.fireChannelReadComplete()
  }
}
