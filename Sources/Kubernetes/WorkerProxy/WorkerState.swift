// The control plane as a worker stores it, with former nodes: if all servers were replaced one by
// one while a worker was cut off, any former one that is still a member names the new ones.

import Basics
import Membership
package import NodeKit
package import Platform

/// `worker.json`: the last list, and the servers of earlier lists.
package struct WorkerState: Equatable {
  package typealias Server = EndpointsAnswer.ListedServer

  /// The number of servers kept besides those of the join: more than are replaced in a year.
  private static let maxFormerServers = 64

  package var list: EndpointsAnswer
  /// All known servers, those of the join first; each key once.
  package private(set) var seeds: [Server]
  /// The number of servers that came with the join.
  private var joinCount: Int
  /// The keys of servers from before a recovery. They are never asked again.
  private var lostKeys: [String] = []
  /// Whether no list since a recovery had an API server. An empty list then replaces the old one.
  package private(set) var hasLostAllServers = false

  package init(_ list: EndpointsAnswer) {
    self.list = list
    seeds = list.servers.filter { !$0.key.isEmpty }
    joinCount = seeds.count
  }

  /// Seeds that are not in the current list.
  package var earlier: [Server] {
    let now = Set(list.servers.map(\.key))
    return seeds.filter { !now.contains($0.key) }
  }

  /// The addresses at which former servers had their API servers, unless a current server has
  /// taken over the host.
  package var formerAPIServers: Set<String> {
    let currentHosts = Set(list.servers.compactMap { Address($0.cluster)?.host })
    // The last list with a leaving server may lack its API server, but the ports are usually alike.
    let ports = Set(
      seeds.compactMap { ($0.apiserver ?? $0.unwatched).flatMap { Address($0) }?.port })
    let hosts = earlier.compactMap { Address($0.cluster)?.host }.filter {
      !currentHosts.contains($0)
    }
    return Set(
      hosts.flatMap { host in ports.compactMap { Address(host: host, port: $0)?.description } })
  }

  /// Returns whether an error should be ignored because it comes from a former server, which may
  /// have left the cluster and not know this node.
  package func canIgnore(_ server: Server, _ error: APIError) -> Bool {
    error.code != .departed && !list.servers.contains { $0.key == server.key }
  }

  /// Returns whether the key is or was that of a control-plane node.
  package func knows(_ key: String) -> Bool {
    lostKeys.contains(key) || seeds.contains { $0.key == key }
  }

  /// Returns the state with a newer list; nil if the list is not newer or not for this worker.
  package func updated(with answer: EndpointsAnswer) -> WorkerState? {
    // A list that was rebuilt from other files has no incarnation.
    let isRecovered = answer.incarnation > list.incarnation && list.incarnation > 0
    let isNewer =
      answer.index > list.index || answer.isRestored == true && answer.index < list.index
      || answer.index == list.index && answer.rotation != list.rotation
    guard answer.cluster == list.cluster, answer.incarnation >= list.incarnation,
      isNewer || isRecovered, !answer.servers.isEmpty
    else { return nil }
    var newState = self
    if isRecovered {
      // One of the other servers may have recovered the cluster as well.
      newState = WorkerState(answer)
      newState.lostKeys = (lostKeys + seeds.map(\.key)).suffix(Self.maxFormerServers)
    }
    newState.hasLostAllServers = (isRecovered || hasLostAllServers) && answer.candidates.isEmpty
    newState.list = answer
    newState.list.isRestored = nil
    for server in answer.servers {
      if let index = newState.seeds.firstIndex(where: { $0.key == server.key }) {
        newState.seeds[index] = server
      } else {
        newState.seeds.append(server)
      }
    }
    let excess = newState.seeds.count - newState.joinCount - Self.maxFormerServers
    if excess > 0 { newState.seeds.removeSubrange(joinCount..<(joinCount + excess)) }
    return newState
  }

  /// Fields besides those of the list. A join writes only the list.
  private struct ExtraFields: Codable {
    var seeds: [Server]?
    var joinCount: Int?
    var lostKeys: [String]?
    var hasLostAllServers: Bool?
  }

  private struct StoredState: Encodable {
    var cluster: String
    var incarnation: UInt64
    var index: UInt64
    var servers: [Server]
    var seeds: [Server]
    var joinCount: Int
    var lostKeys: [String]?
    var hasLostAllServers: Bool?
    var rotation: RotationNotice?
  }

  /// Returns nil if this node was never a worker.
  /// - Throws: `Failure` if the file is unreadable.
  package static func load(_ directory: DataDirectory) throws(Failure) -> WorkerState? {
    guard let bytes = try directory.read(directory.workerState) else { return nil }
    return try WorkerState(parsing: bytes)
  }

  /// Loads `worker.json`. If it is missing or damaged, loads its copy, or rebuilds the state from
  /// the worker's other files.
  /// - Returns: the state, and the reason why `worker.json` was not used; nil if it was.
  package static func recover(
    _ directory: DataDirectory, _ file: NodeFile
  ) -> (WorkerState, problem: String?) {
    var problem: String?
    for path in [directory.workerState, directory.workerStateCopy] {
      do throws(Failure) {
        guard let bytes = try directory.read(path) else {
          problem = problem ?? "\(path) is missing"
          continue
        }
        guard let state = try? WorkerState(parsing: bytes) else {
          problem = problem ?? "\(path) is damaged"
          continue
        }
        if state.list.cluster == file.cluster, !state.list.servers.isEmpty {
          return (state, problem)
        }
        problem = problem ?? "\(path) names no server of this node's cluster"
      } catch {
        problem = problem ?? "\(error)"
      }
    }
    return (rebuilt(directory, file), problem)
  }

  /// Rebuilds the state from the control plane at the time of the join and the API servers in
  /// provider.yaml. A server known only from provider.yaml has no key: the proxy uses it, but it is
  /// not asked for lists.
  private static func rebuilt(_ directory: DataDirectory, _ file: NodeFile) -> WorkerState {
    // This is the last resort, so it uses whichever file can still be read.
    let members = (try? StoredIntroductions.load(directory).members) ?? []
    let provider = ((try? ProviderStore.read(directory.provider)) ?? nil) ?? []
    var addresses = (try? ProviderReader.addresses(provider, file: directory.provider)) ?? []
    var servers = members.map { member in
      let index = addresses.firstIndex { $0.host == Address(member.cluster)?.host }
      return Server(
        node: member.node, name: member.name,
        apiserver: index.map { addresses.remove(at: $0).description }, cluster: member.cluster,
        key: member.key)
    }
    servers += addresses.map { address in
      Server(
        node: "", name: address.host.description, apiserver: address.description,
        cluster: "\(address.host.bracketed):\(file.clusterPort)", key: "")
    }
    return WorkerState(
      EndpointsAnswer(cluster: file.cluster, incarnation: 0, index: 0, servers: servers))
  }

  init(parsing bytes: [UInt8]) throws(Failure) {
    self.init(try JSON.decode(EndpointsAnswer.self, bytes))
    let extra = try JSON.decode(ExtraFields.self, bytes)
    guard let seeds = extra.seeds, let count = extra.joinCount, (0...seeds.count).contains(count)
    else { return }
    self.seeds = seeds
    joinCount = count
    lostKeys = extra.lostKeys ?? []
    hasLostAllServers = extra.hasLostAllServers ?? false
  }

  package func encoded() throws(Failure) -> [UInt8] {
    try JSON.encode(
      StoredState(
        cluster: list.cluster, incarnation: list.incarnation, index: list.index,
        servers: list.servers, seeds: seeds, joinCount: joinCount,
        lostKeys: lostKeys.isEmpty ? nil : lostKeys,
        hasLostAllServers: hasLostAllServers ? true : nil, rotation: list.rotation))
  }

  package func save(_ directory: DataDirectory) throws(Failure) {
    let bytes = try encoded()
    try directory.write(bytes, to: directory.workerState)
    try directory.write(bytes, to: directory.workerStateCopy)
  }
}
