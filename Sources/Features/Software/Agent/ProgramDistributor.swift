import Basics
package import FeatureKit
package import Kubernetes
import Logging
package import Membership
package import NodeKit
import Platform

/// Brings the cluster's programs to this node, and hands them to others.
package struct ProgramDistributor: FeatureOperation {
  package let agent: any NodeAccess
  /// Asked before each part of a program.
  package var mustStop: @Sendable () -> Bool = { false }

  package init(_ agent: any NodeAccess) { self.agent = agent }

  private var store: ProgramStore { ProgramStore(directory) }

  /// Returns a part of a program for a member, or for a node with an invitation.
  func chunk(for call: any RouteCall<ProgramRequest>) async throws -> [UInt8] {
    let request = try await call.body
    let cluster = try await agent.controlPlane("hand out binaries").cluster()
    let token = request.token.flatMap { cluster.token(secret: Digest(secret: $0))?.token }
    if token?.state(at: .now, recorded: cluster.lastTime) != .active { _ = try call.member }
    return try await LocalMachine.read(directory.programs) { _ in
      try store.chunk(of: request.name, inSet: request.set, at: request.offset)
    }
  }

  private var role: NodeRole { file.role == .worker ? .worker : .controlPlane }

  /// Returns the directory with a set's programs for this node's role, after fetching them if
  /// necessary.
  package func path(of set: ProgramSet) async throws -> String {
    try await fetch(set.names(for: role), of: set, from: agent.otherServers, token: nil) { _ in }
  }

  /// Does the same, but turns to the source in the log if no other node has the programs.
  func obtain(_ set: ProgramSet) async throws -> String { try await obtain(set, for: role) }

  private func obtain(_ set: ProgramSet, for role: NodeRole) async throws -> String {
    do {
      let names = set.names(for: role)
      return try await fetch(names, of: set, from: agent.otherServers, token: nil) { _ in }
    } catch  where set.architecture == ProgramStore.architecture && !Task.isCancelled {
      logger.info("the binaries come from their source, since no node gives them: \(error)")
    }
    let source = try ProgramSource(set.source, into: store)
    let fetched = try await source.fetch("\(set.release)", after: set, isCopy: true) { _ in }
    let changed = set.digests.filter { fetched.digests[$0.key] != $0.value }.keys.sorted()
    guard changed.isEmpty else {
      throw Failure("the source has another \(joinedList(changed, "and")) than the log", .damaged)
    }
    return store.path(of: fetched)
  }

  // MARK: What a worker fetches later

  /// Has this node get the programs of a server, and waits some seconds for that.
  /// - Returns: those that are still missing.
  package func complete() async throws -> [String] {
    try await catchUp(with: { $0.names(for: .controlPlane) }, as: "the binaries of a server") {
      _ = try await obtain($0, for: .controlPlane)
    }
  }

  /// Does the same for kubectl.
  func fetchKubectl() async throws -> [String] {
    try await catchUp(with: { _ in ["kubectl"] }, as: "kubectl") {
      _ = try await fetch(["kubectl"], of: $0, from: agent.otherServers, token: nil) { _ in }
    }
  }

  private func catchUp(
    with names: (ProgramSet) -> Set<String>, as title: String,
    _ work: @escaping @Sendable (ProgramSet) async throws -> Void
  ) async throws -> [String] {
    guard agent.settings.hasManagedPrograms, let set = try store.current,
      try !store.missing(of: set, among: names(set)).isEmpty
    else { return [] }
    let job = Job("\(title) of \(set.name)", in: file.cluster, index: 0)
    let problem: String?
    do {
      problem = try await agent.jobs.result(of: job, waiting: .seconds(3)) { () -> String in
        do { try await work(set) } catch { return "\(error)" }
        return ""
      }
    } catch is Failure {
      // Another caller has taken the result. The files say what it was.
      problem = nil
    }
    if let problem {
      agent.jobs.forget(job)
      guard problem.isEmpty else {
        throw Failure("\(agent.settings.name) cannot fetch \(title): \(problem)", .refused)
      }
    }
    return try store.missing(of: set, among: names(set))
  }

  // MARK: From other nodes

  /// Fetches some programs of a set from some servers, and returns its directory. A machine of
  /// another architecture gets a whole set of its own from the source.
  /// - Parameter token: the invitation of a node that is no member yet.
  package func fetch(
    _ names: Set<String>, of set: ProgramSet, from servers: [NodeAddress], token: String?,
    progress: @escaping FetchProgress.Handler
  ) async throws -> String {
    guard set.architecture == ProgramStore.architecture else {
      if let own = try store.all.first(where: { $0.release == set.release }) {
        return store.path(of: own)
      }
      do {
        let source = try ProgramSource(set.source, into: store)
        return store.path(
          of: try await source.fetch("\(set.release)", after: set, isCopy: true, progress: progress)
        )
      } catch {
        throw Failure(
          "this machine needs binaries for \(ProgramStore.architecture): \(error). To give it "
            + "another source: muster init --fetch-only --version \(set.release) --from SOURCE")
      }
    }
    if try !store.missing(of: set, among: names).isEmpty {
      let readers = servers.map { server -> ProgramStore.Reader in
        { name, offset in
          if mustStop() { throw CancellationError() }
          let request = ProgramRequest(token: token, set: set.name, name: name, offset: offset)
          // Three parts share a link, which may be slow.
          return try await agent.call(API.program(request), at: server, timeout: .seconds(180))
        }
      }
      try await store.fetch(set, only: names, from: readers, progress: progress)
    }
    return store.path(of: set)
  }
}
