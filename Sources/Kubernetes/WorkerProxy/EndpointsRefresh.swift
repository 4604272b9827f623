// Keeps a provider.yaml up to date with the API servers' own list, as MicroK8s's proxy does, with
// the credentials of a kubeconfig. It asks the servers directly, never through the proxy. Former
// servers are asked, too: if all were replaced while this machine was cut off, any one that is left
// names the new ones. Without a list that names a server, nothing changes.

import AsyncHTTPClient
import Basics
import FoundationEssentials
import Logging
import Membership
import NIOCore
import NIOFoundationEssentialsCompat
import NIOHTTP1
import NodeKit
import Platform
import Transport

/// The refresh of `muster apiserver-proxy`.
struct EndpointsRefresh {
  /// Read again for each refresh, since credentials are renewed.
  let kubeconfig: String
  /// The file to keep up to date.
  let provider: String
  /// The time between refreshes, at least 1 s.
  let interval: Duration
  let http: HTTPClient
  let logger: Logger
  var seeds: [Address] = []
  var complaint: String?

  /// Refreshes until cancelled, first within half a second. Random pauses keep machines out of
  /// step.
  mutating func run() async {
    var pause = Duration.milliseconds(Random.number() % 500)
    while true {
      try? await Task.sleep(for: pause)
      if Task.isCancelled { return }
      do {
        try await refresh()
        if complaint != nil { logger.info("the list of API servers is refreshed again") }
        complaint = nil
      } catch {
        let text = "the list of API servers cannot be refreshed: \(error)"
        if complaint != text { logger.warning("\(text)") }
        complaint = text
      }
      pause = interval - .milliseconds(Random.number() % UInt64(interval.wholeMilliseconds / 5))
    }
  }

  private mutating func refresh() async throws {
    let oldText = try ProviderStore.read(provider)
    let known = oldText.flatMap { try? ProviderReader.addresses($0, file: provider) } ?? []
    seeds += known.filter { !seeds.contains($0) }
    let knownSet = Set(known)
    let servers = try await ask(Random.shuffled(known) + seeds.filter { !knownSet.contains($0) })
    guard Set(servers) != knownSet else { return }
    let text = try ProviderWriter.text(servers, replacing: oldText, file: provider)
    try DataDirectory(".").write(text, to: provider)
    logger.info("\(provider): \(servers.count) API servers")
  }

  /// Returns the list of the first server that provides one.
  private func ask(_ servers: [Address]) async throws -> [Address] {
    let kubeconfig = try Kubeconfig.read(kubeconfig)
    var problems: [String] = []
    for server in servers {
      do {
        let list = try await list(at: server, kubeconfig)
        if !list.isEmpty { return list }
        problems.append("\(server) names no API server")
      } catch {
        problems.append("\(error)")
      }
    }
    throw Failure(problems.isEmpty ? "no API server is known" : problems.joined(separator: "; "))
  }

  private func list(at server: Address, _ access: Kubeconfig) async throws -> [Address] {
    let first = try await get(KubernetesEndpoints.path, at: server, access)
    if first.status == 200 {
      return try KubernetesEndpoints.addresses(inEndpoints: first.body)
    }
    let second = try await get(KubernetesEndpoints.slicesPath, at: server, access)
    if second.status == 200 {
      return try KubernetesEndpoints.addresses(inSlices: second.body)
    }
    throw Failure(
      "\(server) lets this node neither get endpoints (\(first.status)) nor list endpointslices "
        + "(\(second.status)) in the namespace default: \(Self.message(first.body))")
  }

  private static func message(_ body: [UInt8]) -> String {
    struct Status: Decodable { var message: String }
    return (try? JSONDecoder().decode(Status.self, from: Data(body)))?.message ?? "no reason given"
  }

  private func get(
    _ path: String, at server: Address, _ access: Kubeconfig
  ) async throws -> (status: UInt, body: [UInt8]) {
    guard let name = access.serverName else {
      return try await get("https://\(server)\(path)", by: http, server, access)
    }
    // The client verifies the certificate against the name in the URL, but connects to the address.
    var configuration = ClusterClient.configuration
    configuration.dnsOverride = [name: server.host.description]
    let http = HTTPClient(
      eventLoopGroupProvider: .shared(http.eventLoopGroup), configuration: configuration)
    let answer: Result<(status: UInt, body: [UInt8]), any Error>
    do {
      answer = .success(
        try await get("https://\(name):\(server.port)\(path)", by: http, server, access))
    } catch {
      answer = .failure(error)
    }
    // A failed shutdown must not replace the answer or its error.
    try? await http.shutdown()
    return try answer.get()
  }

  private func get(
    _ url: String, by http: HTTPClient, _ server: Address, _ access: Kubeconfig
  ) async throws -> (status: UInt, body: [UInt8]) {
    var request = HTTPClientRequest(url: url)
    request.tlsConfiguration = access.tls
    request.headers.add(name: "accept", value: "application/json")
    if let token = access.credentials.token {
      request.headers.add(name: "authorization", value: "Bearer \(token)")
    }
    do {
      let response = try await http.execute(request, timeout: .seconds(5))
      let body = try await response.body.collect(upTo: 4 << 20)
      return (response.status.code, Array(buffer: body))
    } catch {
      throw ClusterClient.failure(of: error, server)
    }
  }
}
