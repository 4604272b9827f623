package import NIOCore
import NIOPosix
import NIOSSL
import NIOTLS

/// Fetches a server's certificate before anything is sent to that server.
///
/// A joiner knows CHECK, the first digits of the expected certificate's fingerprint, and must not
/// reveal its token or its own certificate to any other server. So the probe opens a TLS 1.3
/// connection without a client certificate and sends no application data. If the fingerprint
/// differs, it aborts the handshake. If it matches, it completes the handshake, which proves that
/// the server has the key, and closes the connection.
package enum PinnedProbe {
  /// Returns the certificate that a server presents.
  ///
  /// - Parameters:
  ///   - address: the server; a host name is resolved.
  ///   - expectedFingerprint: the first hex digits of the SHA-256 of the certificate's DER, as in
  ///     CHECK, in either case; nil accepts any certificate.
  ///   - timeout: for the connection, and once more for the handshake.
  ///   - group: one of its event loops runs the connection.
  /// - Returns: the certificate, DER.
  /// - Throws: `TransportError`; if the fingerprint differs, `.unexpectedKey` with the actual one
  ///   in `raw`.
  package static func fetchCertificate(
    _ address: HostPort, expectedFingerprint: String?, timeout: TimeAmount,
    group: any EventLoopGroup = MultiThreadedEventLoopGroup.singleton
  ) async throws -> [UInt8] {
    let subject = address.description
    let loop = group.next()
    let answer = loop.makePromise(of: [UInt8].self)
    let expected = expectedFingerprint?.lowercased()
    do {
      let context = try NIOSSLContext(configuration: configuration)
      let channel = try await ClientBootstrap(group: loop)
        .connectTimeout(timeout)
        .channelInitializer { channel in
          channel.eventLoop.makeCompletedFuture {
            let handler = ProbeHandler(subject: subject, expected: expected, answer: answer)
            let boundHandler = NIOLoopBound(handler, eventLoop: channel.eventLoop)
            let tls = try NIOSSLClientHandler(
              context: context, serverHostname: nil,
              customVerificationCallback: { chain, promise in
                promise.succeed(boundHandler.value.verify(chain) ? .certificateVerified : .failed)
              })
            try channel.pipeline.syncOperations.addHandlers([tls, handler])
          }
        }
        .connect(to: address).get()
      let deadline = channel.eventLoop.scheduleTask(in: timeout) {
        answer.fail(TransportError(.timedOut, subject: subject))
      }
      defer {
        deadline.cancel()
        channel.close(promise: nil)
      }
      return try await answer.futureResult.get()
    } catch {
      // Without a connection nothing else completes the promise.
      answer.fail(error)
      throw TransportError(error, subject: subject)
    }
  }

  private static var configuration: TLSConfiguration {
    var configuration = TLSConfiguration.makeClientConfiguration()
    configuration.minimumTLSVersion = .tlsv13
    configuration.certificateVerification = .noHostnameVerification
    configuration.trustRoots = .certificates([])
    configuration.shutdownTimeout = .seconds(1)
    return configuration
  }
}

/// Stores the server's certificate and completes the promise when the handshake ends.
private final class ProbeHandler: ChannelInboundHandler {
  typealias InboundIn = ByteBuffer

  private let subject: String
  private let expected: String?
  private let answer: EventLoopPromise<[UInt8]>
  private var certificate: [UInt8]?
  private var mismatch: TransportError?

  init(subject: String, expected: String?, answer: EventLoopPromise<[UInt8]>) {
    self.subject = subject
    self.expected = expected
    self.answer = answer
  }

  func verify(_ chain: [NIOSSLCertificate]) -> Bool {
    guard let der = try? chain.first?.toDERBytes() else { return false }
    let fingerprint = Hex.encode(NodeIdentity.fingerprint(ofCertificate: der))
    if let expected, expected.isEmpty || !fingerprint.hasPrefix(expected) {
      mismatch = TransportError(
        .unexpectedKey, subject: subject,
        raw: "its certificate's SHA-256 is \(fingerprint), expected \(expected)...")
      return false
    }
    certificate = der
    return true
  }

  func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
    if case TLSUserEvent.handshakeCompleted = event, let certificate {
      answer.succeed(certificate)
    }
    context.fireUserInboundEventTriggered(event)
  }

  func errorCaught(context: ChannelHandlerContext, error: any Error) {
    answer.fail(mismatch ?? TransportError(error, subject: subject))
    context.close(promise: nil)
  }

  func channelInactive(context: ChannelHandlerContext) {
    answer.fail(mismatch ?? TransportError(.closed, subject: subject))
    context.fireChannelInactive()
  }
}
