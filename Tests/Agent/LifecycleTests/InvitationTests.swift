import Basics
import Membership
import NodeKit
import Platform
import Testing

@testable import Lifecycle

@Suite("Invitations") struct InvitationTests {
  private let agents = FakeAgents(servers: 3)

  private func invite(_ change: (inout InvitationRequest) -> Void) async throws -> Invitation {
    var request = InvitationRequest(
      command: CommandID.generate().description, uses: 1, ttlSeconds: 60, role: nil, token: nil)
    change(&request)
    return try await InvitationOperation(agents[2]).invite(
      request, actor: "root", timeout: .seconds(5))
  }

  /// Returns the roles that the log admits with a secret.
  private func roles(of secret: String?) -> [NodeRole]? {
    secret.flatMap { agents.log.cluster.token(secret: Digest(secret: $0))?.1 }
  }

  @Test("Each secret admits the roles that it is shown for")
  func secrets() async throws {
    let both = try await invite { _ in }
    #expect(roles(of: both.token) == [.controlPlane, .worker])
    #expect(roles(of: both.workerToken) == [.worker])
    let server = try await invite { $0.role = "control-plane" }
    #expect(roles(of: server.token) == [.controlPlane] && server.workerToken == nil)
    let chosen = "0123456789abcdef0123456789abcdef"
    let worker = try await invite {
      $0.role = "worker"
      $0.token = chosen
    }
    #expect(worker.workerToken == chosen && roles(of: chosen) == [.worker] && worker.token == nil)
  }

  @Test("A chosen secret gets its open invitation again, but only on the same terms")
  func repeated() async throws {
    let chosen = "0123456789abcdef0123456789abcdef"
    let first = try await invite { $0.token = chosen }
    let second = try await invite { $0.token = chosen }
    #expect(second.isUnchanged == true && second.id == first.id)
    #expect(second.workerToken == first.workerToken && roles(of: first.workerToken) == [.worker])
    let others: [(inout InvitationRequest) -> Void] = [
      { $0.role = "worker" }, { $0.uses = 2 }, { $0.ttlSeconds = 3600 },
    ]
    for change in others {
      await #expect(throws: APIError.self) {
        try await invite {
          $0.token = chosen
          change(&$0)
        }
      }
    }
    #expect(agents.log.cluster.lastIndex == first.index)
  }

  @Test("A wrong request appends nothing")
  func refusals() async throws {
    let index = agents.log.cluster.lastIndex
    let mistakes: [(inout InvitationRequest) -> Void] = [
      { $0.role = "arbiter" }, { $0.ttlSeconds = 0 }, { $0.ttlSeconds = .max },
      { $0.token = String(repeating: "a", count: 32) }, { $0.token = "0123456789" },
    ]
    for mistake in mistakes {
      let error = await #expect(throws: Failure.self) { try await invite(mistake) }
      #expect(error?.exitCode == .usage)
    }
    #expect(agents.log.cluster.lastIndex == index)
  }
}
