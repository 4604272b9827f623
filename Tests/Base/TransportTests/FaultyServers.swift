// Handlers of servers behind a proxy, each with one fault.

import NIOCore
import NIOPosix
import NIOSSL

/// Records what it receives, and then stays silent, closes or resets.
final class FaultyHandler: ChannelInboundHandler, Sendable {
  typealias InboundIn = ByteBuffer
  enum Behaviour: Sendable {
    case silent, closing, resetting
  }
  let heard: Recorder<[UInt8]>
  let behaviour: Behaviour

  init(_ heard: Recorder<[UInt8]>, _ way: Behaviour) {
    self.heard = heard
    self.behaviour = way
  }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    heard.record(Array(unwrapInboundIn(data).readableBytesView))
    defer { context.fireChannelRead(data) }
    switch behaviour {
    case .silent: break
    case .closing: context.close(promise: nil)
    case .resetting:
      let options = context.channel as? any SocketOptionProvider
      _ = options?.setSoLinger(linger(l_onoff: 1, l_linger: 0))
      context.close(promise: nil)
    }
  }
}

/// Answers 401 to clients with a certificate, and 500 to others.
final class CredentialRejecter: ChannelInboundHandler, Sendable {
  typealias InboundIn = ByteBuffer
  typealias OutboundOut = ByteBuffer
  private let shown: Recorder<Bool>
  init(_ shown: Recorder<Bool>) { self.shown = shown }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    let pipeline = context.pipeline.syncOperations
    let isKnown = (try? pipeline.nioSSL_peerCertificate()) != nil
    shown.record(isKnown)
    let answer = "HTTP/1.1 \(isKnown ? 401 : 500) No\r\nContent-Length: 0\r\n\r\n"
    context.writeAndFlush(wrapOutboundOut(ByteBuffer(string: answer)), promise: nil)
  }
}

/// Sends back what it receives.
final class Echo: ChannelInboundHandler, Sendable {
  typealias InboundIn = ByteBuffer
  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    context.writeAndFlush(data, promise: nil)
  }
}

/// Sends plain text first, not TLS.
final class PlainTextHandler: ChannelInboundHandler, Sendable {
  typealias InboundIn = ByteBuffer
  typealias OutboundOut = ByteBuffer
  func channelActive(context: ChannelHandlerContext) {
    context.writeAndFlush(wrapOutboundOut(ByteBuffer(string: "220 smtp\r\n")), promise: nil)
  }
}
