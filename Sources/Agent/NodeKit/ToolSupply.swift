import AgentAPI
package import Distribution
import Logging
import Membership
import NodeFiles
import Platform
package import Projections

/// Brings a `Tool` to this node, and hands it to others.
package struct ToolSupply: FeatureOperation {
  /// How long it waits for another fetch of programs.
  private static let lockLimit = Duration.seconds(120)

  package let agent: any NodeAccess

  package init(_ agent: any NodeAccess) { self.agent = agent }

  private var store: ProgramStore { ProgramStore(directory) }

  /// Returns a part of a tool for another member.
  package func chunk(of name: String, at offset: Int64) async throws -> [UInt8] {
    try await LocalMachine.read(directory.programs) { _ in try store.chunk(ofTool: name, at: offset)
    }
  }

  /// Returns the path of the version that the cluster has chosen.
  package func program(_ pin: Pin) async throws -> String { try await program(store.tool(pin)) }

  /// Returns the program's path. It comes from a control-plane node, or else from where the
  /// cluster's programs came.
  package func program(_ tool: Tool) async throws -> String {
    let deadline = Deadline(after: Self.lockLimit)
    while !directory.exists(store.path(of: tool)) {
      do { try await fetch(tool) } catch  where error.exitStatus == .timedOut && !deadline.hasPassed
      {
        try await Task.sleep(for: .seconds(1))
      }
    }
    return store.path(of: tool)
  }

  private func fetch(_ tool: Tool) async throws {
    for server in agent.otherServers {
      do {
        return try await store.fetch(tool) { offset in
          let route = API.tool.with(.name, tool.name).with(.offset, UInt64(offset))
          return try await agent.call(route, at: server, timeout: .seconds(60))
        }
      } catch {
        logger.debug("\(server.name) gives no \(tool.pin.rawValue): \(error)")
      }
    }
    var set = try store.current
    // An arbiter has no programs, but may lead.
    if set == nil, agent.worker == nil {
      set = try await agent.controlPlane("fetch programs").cluster().setup.programs
    }
    try await ProgramSource(set?.source ?? "", into: store).fetch(tool) { _ in }
  }
}
