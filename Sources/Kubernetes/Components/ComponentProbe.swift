import AsyncHTTPClient
import Basics
import Membership
import NIOCore
import NIOHTTP1
import NIOSSL
import NodeKit
import Platform
import PodNetwork
import Transport

/// Looks at the components and at their machine, and changes nothing.
protocol ComponentProbe: Sendable {
  /// Reads the page on which a component says whether it is ready.
  func ask(_ url: String, with credentials: ClientCredentials?) async -> RestartPolicy.Answer
  /// Returns a page that is served without TLS; nil if it does not come.
  func page(at url: String) async -> String?
  /// Names the process that listens at an address; nil if none is found.
  func holder(of address: Address) -> String?
  /// Returns whether the socket of a container runtime exists.
  func hasRuntime(at socket: String) -> Bool
  /// Asks the machine's containerd for its configuration and version.
  func askRuntime() async throws -> RuntimeFacts
  /// Returns whether a DNS server has an address for a name that nobody has entered in a domain.
  func hasWildcard(_ domain: String, at server: Host) async throws -> Bool
  /// The addresses of the machine's interfaces.
  var addresses: [MachineAddress] { get }
  /// Why the kernel can run no container; nil if nothing is known to be missing.
  var kernelObstacle: String? { get }
  /// Closes the probe's connections.
  func close() async throws
}

/// Probes this machine.
struct SystemProbe: ComponentProbe {
  private static let answerLimit = TimeAmount.seconds(3)
  private static let bodyLimit = Duration.seconds(1)

  private let directory: DataDirectory
  private let http: HTTPClient

  init(_ directory: DataDirectory, group: any EventLoopGroup) {
    self.directory = directory
    var configuration = ClusterClient.configuration
    configuration.httpVersion = .http1Only
    http = HTTPClient(eventLoopGroupProvider: .shared(group), configuration: configuration)
  }

  func ask(_ url: String, with credentials: ClientCredentials?) async -> RestartPolicy.Answer {
    // The checks send no secret, and some components sign their own certificates.
    var tls = TLSConfiguration.makeClientConfiguration()
    tls.certificateVerification = .none
    tls.trustRoots = .certificates([])
    credentials?.apply(to: &tls)
    var request = HTTPClientRequest(url: url)
    request.tlsConfiguration = tls
    // A refused connection, a failed handshake and a timeout all count as silence.
    guard let response = try? await http.execute(request, timeout: Self.answerLimit) else {
      return .silence
    }
    // Reading the whole body lets the connection be reused.
    _ = await TimeLimit.run(Self.bodyLimit) { try? await response.body.collect(upTo: 64 << 10) }
    return response.status == .ok ? .ready : .unready
  }

  func page(at url: String) async -> String? {
    // The caller has another way to find out, so the reason does not matter.
    guard let response = try? await http.execute(.init(url: url), timeout: Self.answerLimit) else {
      return nil
    }
    let body = await TimeLimit.run(Self.bodyLimit) {
      // A page that breaks off counts as none.
      try? await response.body.collect(upTo: 4 << 20)
    }
    return (body ?? nil).map { String(buffer: $0) }
  }

  func holder(of address: Address) -> String? {
    PortHolder.find(host: "\(address.host)", port: Int(address.port))
  }

  func hasRuntime(at socket: String) -> Bool { directory.exists(socket) }

  func askRuntime() async throws -> RuntimeFacts { try await RuntimeFacts.ofMachine() }

  func hasWildcard(_ domain: String, at server: Host) async throws -> Bool {
    // An outside name has at least two labels before the search domain.
    let name = "muster.\(hex(Random.bytes(8))).\(domain)"
    return try await SystemProbeSender(in: nil, clock: SystemClock()).hasAddress(name, at: server)
  }

  var addresses: [MachineAddress] { ThisMachine.addresses() }
  var kernelObstacle: String? { MemoryCgroup.obstacle }

  func close() async throws { try await http.shutdown() }
}
