import AgentAPI
import Distribution
import Logging
import Membership
import NodeFiles
import NodeKit
import NodeOptions
import Platform

/// Brings restic to this node, and hands it to others.
struct ResticSupply: FeatureOperation {
  /// How long it waits for another fetch of programs.
  private static let lockLimit = Duration.seconds(120)

  let agent: any NodeAccess

  init(_ agent: any NodeAccess) { self.agent = agent }

  private var store: ProgramStore { ProgramStore(directory) }

  func chunk(of name: String, at offset: Int64) async throws -> [UInt8] {
    try await LocalMachine.read(store.restic) { _ in try store.chunk(ofRestic: name, at: offset) }
  }

  /// Returns the program's path. It comes from a control-plane node, or else from where the
  /// cluster's programs came.
  func program() async throws -> String {
    let deadline = Deadline(after: Self.lockLimit)
    while !directory.exists(store.restic) {
      do { try await fetch() } catch  where error.exitStatus == .timedOut && !deadline.hasPassed {
        try await Task.sleep(for: .seconds(1))
      }
    }
    return store.restic
  }

  private func fetch() async throws {
    for server in agent.otherServers {
      do {
        return try await store.fetchRestic { offset in
          let route = API.restic.query("name=\(ProgramStore.resticName)&offset=\(offset)")
          return try await agent.call(route, at: server, timeout: .seconds(60))
        }
      } catch {
        logger.debug("\(server.name) gives no restic: \(error)")
      }
    }
    try await ProgramSource(store.current?.source ?? "", into: store).fetchRestic { _ in }
  }
}
