import HummingbirdCore
import Logging
import NIOCore

/// Lets a server that stops drop the connections that it has accepted, but not yet begun to serve.
///
/// SwiftNIO drops those, and its `NIOAsyncWriter` traps if it is released while its connection is
/// open. Here a dropped connection closes, and its writer lives until then.
struct DroppableConnections<Base: ServerChildChannel>: ServerChildChannel {
  final class Connection: ServerChildChannelValue {
    let base: Base.Value
    var channel: any Channel { base.channel }

    init(_ base: Base.Value) {
      self.base = base
      base.channel.closeFuture.whenComplete { _ in withExtendedLifetime(base) {} }
    }

    deinit { base.channel.close(promise: nil) }
  }

  let base: Base

  func setup(channel: any Channel, logger: Logger) -> EventLoopFuture<Connection> {
    base.setup(channel: channel, logger: logger).map { Connection($0) }
  }

  func handle(value: Connection, logger: Logger) async {
    await base.handle(value: value.base, logger: logger)
    withExtendedLifetime(value) {}
  }
}
