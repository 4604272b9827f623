import Basics
import Foundation
import Logging
import Testing

@testable import Membership
@testable import NodeKit
@testable import Platform

/// Returns the settings of a node named n1.
func settings(in path: String = "/nowhere", address: String = "10.0.0.1") throws -> AgentSettings {
  let host = try Basics.Host(parsing: address)
  return AgentSettings(
    dataDirectory: DataDirectory(path), name: "n1", address: host, listen: host,
    extraAddresses: [], clusterPort: 25000, datastorePort: 19001, apiserverPort: 16443)
}

/// Runs `body` with the settings of a node whose data directory is empty.
func withDataDirectory(_ body: (AgentSettings) async throws -> Void) async throws {
  let settings = try settings(in: NSTemporaryDirectory() + "muster-node-\(UUID().uuidString)")
  defer { try? FileManager.default.removeItem(atPath: settings.dataDirectory.path) }
  try settings.dataDirectory.prepare()
  try await body(settings)
}

let quietLogger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }

extension NodeFile {
  /// Plants node.json, as a change would have left it.
  func save(_ directory: DataDirectory, into identityPath: String? = nil) throws {
    try directory.write(
      try JSON.encode(self), to: (identityPath ?? directory.identity) + "/node.json")
  }
}
