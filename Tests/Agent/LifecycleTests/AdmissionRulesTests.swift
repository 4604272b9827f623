import Basics
import Fakes
import Membership
import NodeKit
import Platform
import Testing

@testable import Lifecycle

@Suite("The rules of admission") struct AdmissionRulesTests {
  private let agents = FakeAgents(servers: 3)

  /// Returns the rules for a request with a valid invitation, which `change` can spoil.
  private func rules(
    for machine: FakeAgent? = nil, as role: NodeRole = .controlPlane,
    _ change: (inout JoinRequest, inout AdmissionRules.Observations) -> Void = { _, _ in }
  ) throws -> AdmissionRules {
    let machine = machine ?? agents.newcomer
    var request = machine.joinRequest(as: role, token: agents.invite())
    var observed = AdmissionRules.Observations(now: agents.calls.clock.wall)
    change(&request, &observed)
    return AdmissionRules(
      candidate: try Candidate(request, key: machine.state.value.key), cluster: agents.log.cluster,
      observed: observed)
  }

  /// Returns the code of the refusal; nil if the rules accept.
  private func refusal(_ rules: AdmissionRules) -> String? {
    do { _ = try rules.plan() } catch { return APIError(describing: error).code.rawValue }
    return nil
  }

  @Test("An invited machine is admitted, and its dry run is only answered")
  func invited() throws {
    #expect(try rules().plan() == .admit)
    let dryRun = try rules { request, _ in request.dryRun = true }
    #expect(try dryRun.plan() == .answerDryRun(offering: nil))
  }

  @Test("The clocks may differ by an hour, and no value traps")
  func clocks() throws {
    #expect(refusal(try rules { request, _ in request.clock += 3_600_000 }) == nil)
    #expect(refusal(try rules { request, _ in request.clock += 3_600_001 }) == "clock")
    #expect(refusal(try rules { request, _ in request.clock = .min }) == "clock")
  }

  @Test("A stranger learns nothing about the cluster's networks or versions")
  func stranger() throws {
    let rules = try rules { request, _ in
      request.token = "wrong"
      request.networks = ["10.244.1.0/24"]
      request.newestEventFormat = nil
    }
    #expect(refusal(rules) == "token-unknown")
  }

  @Test("Only a control-plane node has to read the whole log")
  func oldRelease() throws {
    #expect(refusal(try rules { request, _ in request.newestEventFormat = nil }) == "version")
    #expect(
      refusal(try rules(as: .worker) { request, _ in request.newestEventFormat = nil }) == nil)
  }

  @Test("A worker of MicroK8s passes the rules that need no agent")
  func microK8s() async throws {
    func refusal(at address: String, token: String) async throws -> String? {
      let id = NodeID(9)
      let record = NodeRecord(
        id: id, name: "pi", role: .worker,
        endpoints: Endpoints(cluster: try Address(parsing: address)),
        key: NodeRecord.placeholderKey(id), failureDomain: "1", version: NodeRecord.microK8sVersion)
      do {
        try await Admission(agents[1]).requireAdmissible(
          microK8s: record, secret: Digest(secret: token))
      } catch {
        return APIError(describing: error).code.rawValue
      }
      return nil
    }
    #expect(try await refusal(at: "10.0.0.9:25000", token: agents.invite()) == nil)
    #expect(try await refusal(at: "10.244.0.9:25000", token: agents.invite()) == "range")
    #expect(try await refusal(at: "10.244.0.9:25000", token: "wrong") == "token-unknown")
  }

  @Test("A member may repeat its join, but its copy may not")
  func copy() throws {
    #expect(refusal(try rules(for: agents[2]) { request, _ in request.token = "spent" }) == nil)
    let copy = try rules(for: agents[2]) { _, observed in observed.hasOriginalElsewhere = true }
    #expect(refusal(copy) == "identity-taken")
  }

  @Test("A server that did not say whether it reaches the machine is no consent")
  func silentServer() throws {
    let rules = try rules()
    let error = #expect(throws: APIError.self) { try rules.judge(.init(unknown: ["n2 is silent"])) }
    #expect(error?.code == .unchecked)
  }

  @Test("A worker that nobody reaches gets a warning, and a server is refused")
  func unreachable() throws {
    let findings = Reachability.Findings(problems: ["n4 is not reachable from n1"])
    #expect(try rules(as: .worker).judge(findings)?.contains("VPN") == true)
    let server = try rules()
    let error = #expect(throws: APIError.self) { try server.judge(findings) }
    #expect(error?.code == .unreachable)
  }
}
