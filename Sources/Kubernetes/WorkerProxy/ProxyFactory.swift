// Creates the proxy, for agents and for `muster apiserver-proxy`: its limits fit this process, and
// its notices go to the log.

package import Logging
package import NIOCore
import Platform
package import Transport

package enum ProxyFactory {
  /// Descriptors for the log, the links and other files of this process.
  private static let reserve = 64

  package static func make(
    _ group: any EventLoopGroup, logger: Logger, options given: ProxyOptions = ProxyOptions(),
    credentials: ClientCredentials?, renewCredentials: (@Sendable () -> ClientCredentials?)? = nil,
    onNotice: @escaping @Sendable (ProxyNotice) -> Void = { _ in }
  ) -> TCPProxy {
    var options = given
    options.descriptorCeiling = OpenFiles.ceiling
    let maxConnections = (OpenFiles.ceiling - OpenFiles.maxPendingConnections - reserve) / 2
    if maxConnections < options.maxConnections {
      options.maxConnections = max(16, maxConnections)
      logger.notice(
        "at most \(options.maxConnections) connections: more need a higher limit of open files")
    }
    return TCPProxy(
      group: group, options: options, seed: Random.number(), credentials: credentials,
      renewCredentials: renewCredentials
    ) { notice in
      logger.log(level: notice.isWarning ? .warning : .info, "\(notice)")
      onNotice(notice)
    }
  }
}
