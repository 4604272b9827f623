import Basics
import Lifecycle
import Membership
import NodeKit
import Platform

extension ActingAgent: RoleAccess {
  func roleAnswer() -> RoleAnswer {
    let endpoints = settings.endpoints(for: .controlPlane)
    guard let datastore = endpoints.datastore, let apiserver = endpoints.apiserver else {
      // `endpoints(for:)` always fills in both for this role, so no input leads here.
      preconditionFailure("a server has both")
    }
    return RoleAnswer(
      node: file.node, role: file.role.rawValue, pending: agent.unreadiness,
      version: Version.program,
      eventFormat: Version.eventFormat, newestEventFormat: Version.newestEventFormat,
      datastoreAddress: datastore.description, apiserverAddress: apiserver.description)
  }

  func waitUntilWorker() async -> Bool {
    // The wait throws only if the task is cancelled.
    (try? await agent.changed.wait { file.role == .worker }) == true
  }
}
