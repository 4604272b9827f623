import Fakes
import Membership
import NodeKit
import Platform
import Testing

@testable import Kubernetes

@Suite("What is special about the control plane", .timeLimit(.minutes(5)))
struct ControlPlaneRulesTests {
  @Test("The API server withdraws only while another one is ready")
  func withdrawal() async throws {
    try await SupervisorBench.run { bench in
      try await bench.beginSettled()
      try await bench.perform { await $0.withdrawAPIServer() }
      #expect(bench.machine.takeEvents().isEmpty)
      bench.cluster.hasOtherServer.replace(by: true)
      try await bench.clock.pass(seconds: 20)
      #expect(bench.machine.takeEvents() == ["stop kube-apiserver"])
      await bench.supervisor.resumeAPIServer()
      try await bench.clock.pass(seconds: 0)
      #expect(bench.machine.takeEvents() == ["start kube-apiserver"])
      await bench.supervisor.endWithAgent()
      #expect(bench.machine.takeEvents() == ["stop kube-apiserver"])
    }
  }

  @Test("The API server of a broken datastore is killed, and returns with the datastore")
  func brokenDatastore() async throws {
    try await SupervisorBench.run { bench in
      try await bench.beginSettled()
      bench.cluster.hasOtherServer.replace(by: true)
      bench.cluster.hasBrokenDatastore.replace(by: true)
      try await bench.clock.pass(seconds: 5)
      #expect(bench.machine.takeEvents() == ["kill kube-apiserver"])
      #expect(await bench.row(.apiserver)?.fix == "muster doctor")
      bench.cluster.hasBrokenDatastore.replace(by: false)
      try await bench.clock.pass { await bench.row(.apiserver)?.state == .ready }
    }
  }

  @Test("After crashes of the agent the API server waits, and its clients do not")
  func crashingAgent() async throws {
    try await SupervisorBench.run { bench in
      try ComponentRecords(unsteadyStarts: 5).save(bench.node.directory)
      bench.cluster.hasOtherServer.replace(by: true)
      let began = bench.clock.seconds
      try await bench.begin()
      #expect(bench.machine.runs(.kubelet))
      try await bench.clock.pass { bench.machine.runs(.apiserver) }
      #expect((30...32).contains(bench.clock.seconds - began))
    }
  }

  @Test("An API server that does not find the next agent's datastore is restarted once")
  func orphan() async throws {
    try await SupervisorBench.run { bench in
      try await bench.beginSettled()
      await bench.supervisor.end()
      bench.machine.answers.replace(by: [.apiserver: .unready])
      try await bench.begin()
      try await bench.clock.pass(seconds: 3)
      #expect(bench.machine.takeEvents().isEmpty)
      try await bench.clock.pass(seconds: 5)
      #expect(bench.machine.takeEvents() == ["kill kube-apiserver", "start kube-apiserver"])
    }
  }

  @Test("A command forgives a scheduler that ends while its API server restarts")
  func lostLease() async throws {
    try await SupervisorBench.run { bench in
      try await bench.beginSettled()
      let hasCrashed = Shared(false)
      bench.machine.crashes.replace {
        $0.plan.component == .scheduler && !hasCrashed.replace(by: true)
      }
      try await bench.change(.restart(components: []))
      #expect(await bench.row(.scheduler)?.restarts == 1)
    }
  }

  @Test("Hardening is refused while only this node has the key for the Secrets")
  func ownKey() async throws {
    try await SupervisorBench.run { bench in
      try bench.writeFlags("--encryption-provider-config=/a", of: .apiserver)
      try await bench.begin(nil)
      let plan = RolloutPlan(changing: [Setting("hardening", "on")])
      let words = await failure { _ = try await bench.supervisor.check(plan) }
      #expect(words.hasPrefix("its args/ encrypt Secrets with a key of yours."))
    }
  }
}
