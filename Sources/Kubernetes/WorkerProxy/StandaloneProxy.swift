// `muster apiserver-proxy`: the worker's proxy without an agent, for any provider.yaml, such as
// MicroK8s's. With a kubeconfig it keeps the list of servers in that file up to date. Without one
// it only reads the file.

import AsyncHTTPClient
import Basics
import FoundationEssentials
import Logging
import Membership
import NIOCore
import NIOPosix
import NodeKit
import Platform
import Transport
import UnixSignals

/// Runs `muster apiserver-proxy`.
package struct StandaloneProxy: Sendable {
  /// The provider.yaml; nil if `traefikConfig` names it.
  package var provider: String?
  package var traefikConfig: String?
  /// `ADDRESS:PORT`, `:PORT` for all addresses.
  package var listen: String?
  package var kubeconfig: String?
  /// The time between refreshes; zero never writes the file.
  package var refreshInterval: Duration?
  package var check: String?
  package var connectTimeout: Duration?
  package var firstByteTimeout: Duration?
  package var drainGrace: Duration?
  package var maxConnections: Int?
  package var logLevel: String?
  package var logFormat: String?

  package init() {}

  /// Serves until SIGTERM or SIGINT.
  /// - Throws: `Failure` with exit code 2 for a wrong option, 65 for an unusable file, 1 if the
  ///   proxy cannot listen.
  package func run() async throws {
    let logger = try LogOutput.logger(level: logLevel, format: logFormat)
    let traefik = try traefikConfig.map { try TraefikConfig.read($0) }
    guard let file = provider ?? traefik?.provider else {
      throw Failure("no file with the API servers is given; name it with --provider FILE", .usage)
    }
    if let refreshInterval, refreshInterval > .zero, kubeconfig == nil {
      throw Failure(
        "--refresh-interval needs --kubeconfig, with credentials to ask the API servers. To only "
          + "read \(file), leave both out", .usage)
    }
    let addresses = try Self.addresses(listen ?? traefik?.listen ?? ":16443")
    let group = MultiThreadedEventLoopGroup(numberOfThreads: 1)
    var poller = ProviderFilePoller(file, logger: logger)
    let servers = try poller.begin()
    // With an unreadable kubeconfig the proxy still forwards, and its checks have no credentials.
    let proxy = ProxyFactory.make(
      group, logger: logger, options: try options(),
      credentials: kubeconfig.flatMap { try? Kubeconfig.read($0) }?.credentials)
    let signals = await UnixSignalsSequence(trapping: .sigterm, .sigint)
    do {
      for address in addresses {
        let boundAddress = try await proxy.listen(on: address)
        logger.info("forwarding \(boundAddress) to \(servers.count) API servers")
      }
    } catch {
      await proxy.shutdown()
      throw Failure("\(error)")
    }
    proxy.setBackends(Self.places(servers))
    let pollTask = Task { [poller, proxy] in
      var poller = poller
      while !Task.isCancelled {
        try? await Task.sleep(for: ProviderFilePoller.pause)
        if let servers = poller.look() { proxy.setBackends(Self.places(servers)) }
      }
    }
    let http = HTTPClient(
      eventLoopGroupProvider: .shared(group), configuration: ClusterClient.configuration)
    let refreshTask = kubeconfig.flatMap { kubeconfig in
      refresh(file, kubeconfig, http: http, logger: logger)
    }
    ServiceNotification.send("READY=1")
    for await _ in signals { break }
    for task in [pollTask, refreshTask].compactMap({ $0 }) {
      task.cancel()
      await task.value
    }
    // The process ends next, which frees whatever a failed shutdown leaves.
    try? await http.shutdown()
    await proxy.shutdown()
    try? await group.shutdownGracefully()
  }

  private func refresh(
    _ file: String, _ kubeconfig: String, http: HTTPClient, logger: Logger
  ) -> Task<Void, Never>? {
    let interval = refreshInterval ?? .seconds(30)
    guard interval > .zero else { return nil }
    return Task {
      var refresh = EndpointsRefresh(
        kubeconfig: kubeconfig, provider: file, interval: interval, http: http, logger: logger)
      await refresh.run()
    }
  }

  private static func places(_ servers: [Address]) -> [HostPort] {
    servers.map { HostPort($0.host.description, Int($0.port)) }
  }

  private func options() throws -> ProxyOptions {
    var options = ProxyOptions()
    if let check {
      let kinds: [String: ProxyOptions.Check] = [
        "none": .none, "connect": .connect, "tls": .handshake, "readyz": .readyz,
      ]
      guard let kind = kinds[check] else {
        throw Failure("--check \(quoted(check)): it is none, connect, tls or readyz", .usage)
      }
      options.check = kind
    }
    if let connectTimeout {
      options.connectTimeout = .nanoseconds(connectTimeout.wholeNanoseconds)
    }
    if let firstByteTimeout {
      options.firstByteTimeout = .nanoseconds(firstByteTimeout.wholeNanoseconds)
    }
    if let drainGrace { options.drainGrace = .nanoseconds(drainGrace.wholeNanoseconds) }
    if let maxConnections { options.maxConnections = maxConnections }
    return options
  }

  /// Parses `--listen`. A port alone means all addresses, IPv6 included if the machine has it.
  private static func addresses(_ text: String) throws(Failure) -> [HostPort] {
    if text.hasPrefix(":"), let port = UInt16(text.dropFirst()) {
      return [HostPort("0.0.0.0", Int(port))]
        + (hasIPv6 ? [HostPort("::", Int(port))] : [])
    }
    do throws(Address.Invalid) {
      return places([try Address(parsing: text)])
    } catch {
      throw Failure("--listen \(quoted(text)): \(error)", .usage)
    }
  }

  private static var hasIPv6: Bool {
    FileManager.default.contents(atPath: "/proc/net/if_inet6")?.isEmpty == false
  }
}

/// The settings that the proxy takes from a traefik.yaml: the entry point and the file of servers.
struct TraefikConfig: Equatable {
  var listen: String?
  var provider: String?

  /// - Throws: `Failure` (exit code 65) if the file cannot be read.
  static func read(_ file: String) throws(Failure) -> TraefikConfig {
    guard let bytes = try ProviderStore.read(file) else {
      throw Failure("cannot read \(file): it is not there", .damaged)
    }
    let root: YAMLNode?
    do throws(TextError) {
      root = try YAMLDocument(bytes).root
    } catch {
      throw Failure(file, error)
    }
    return TraefikConfig(
      listen: root?["entryPoints"]?["apiserver"]?["address"]?.text,
      provider: root?["providers"]?["file"]?["filename"]?.text)
  }
}
