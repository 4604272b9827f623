import Basics
package import Kubernetes
import Logging
import Membership
import NodeKit
import Platform
package import Projections

/// Brings a `Tool` to this node, and hands it to others.
package struct ToolDistributor: FeatureOperation {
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

  /// Returns the path of a version that the cluster accepts.
  package func program(_ pin: Pin) async throws -> String {
    try await program(oneOf: store.tools(pin))
  }

  /// Returns the path of one of the versions. Unless the node has one, it comes from a
  /// control-plane node, or else from where the cluster's programs came.
  package func program(oneOf tools: [Tool]) async throws -> String {
    let deadline = Deadline(after: Self.lockLimit)
    while true {
      if let path = store.path(ofAny: tools) { return path }
      do {
        return try await fetch(oneOf: tools)
      } catch  where error.exitStatus == .timedOut && !deadline.hasPassed {
        try await Task.sleep(for: .seconds(1))
      }
    }
  }

  private func fetch(oneOf tools: [Tool]) async throws -> String {
    for server in agent.otherServers {
      for tool in tools {
        do {
          try await store.fetch(tool) { offset in
            let route = API.tool.with(.name, tool.name).with(.offset, UInt64(offset))
            return try await agent.call(route, at: server, timeout: .seconds(60))
          }
          return store.path(of: tool)
        } catch {
          logger.debug("\(server.name) gives no \(tool.name): \(error)")
        }
      }
    }
    var set = try store.current
    // An arbiter has no programs, but may lead.
    if set == nil, agent.worker == nil {
      set = try await agent.controlPlane("fetch binaries").cluster().setup.programs
    }
    var source = try ProgramSource(set?.source ?? "", into: store)
    source.warn = { [logger] in logger.warning("\($0)") }
    return try await source.fetch(oneOf: tools) { _ in }
  }
}
