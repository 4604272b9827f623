import Basics
import Fakes
import Membership
import NodeKit
import Platform
import Testing

@testable import Kubernetes

@Suite("What is special about the components of every node", .timeLimit(.minutes(5)))
struct NodeRulesTests {
  @Test("The kubelet of a fenced machine waits, and kube-proxy and CoreDNS wait for it")
  func fence() async throws {
    try await SupervisorBench.run { bench in
      try await bench.begin(["failover": "on", "dns": "on"])
      try await bench.clock.pass(seconds: 5)
      bench.prerequisites.noteComeback(.refused("n1 is fenced"))
      try await bench.clock.pass(seconds: 5)
      #expect(Set(bench.machine.alive.value.keys) == [.apiserver, .controllers, .scheduler])
      #expect(await bench.supervisor.answer.troubles == ["the kubelet waits: n1 is fenced"])
      bench.prerequisites.noteComeback(.allowed)
      try await bench.clock.pass(seconds: 0)
      #expect(
        bench.machine.takeEvents().suffix(3) == [
          "start kubelet", "start kube-proxy", "start coredns",
        ])
    }
  }

  @Test("Static pods start without the cluster's word, from a kubelet that reaches no API server")
  func staticPods() async throws {
    try await SupervisorBench.run { bench in
      var kubeconfig: String {
        get throws {
          let file = ComponentFile.kubeconfig(.kubelet).path(in: bench.node.directory)
          return try PathReader.text(of: file) ?? ""
        }
      }
      try await bench.begin(["failover": "on", "kubelet.pod-manifest-path": "/pods"])
      bench.prerequisites.noteComeback(.refused("no leader answers"))
      try await bench.clock.pass { bench.machine.runs(.kubelet) }
      try await bench.clock.pass(seconds: 120)
      #expect(try kubeconfig.contains("https://127.0.0.1:1\n") && !bench.machine.runs(.proxy))
      #expect(await bench.supervisor.awaitsComeback)

      _ = bench.machine.takeEvents()
      bench.prerequisites.noteComeback(.allowed)
      try await bench.clock.pass { bench.machine.runs(.proxy) }
      #expect(bench.machine.takeEvents() == ["stop kubelet", "start kubelet", "start kube-proxy"])
      #expect(try !kubeconfig.contains("https://127.0.0.1:1\n"))
    }
  }

  @Test("A kubelet that has run restarts without asking the cluster")
  func noSecondComeback() async throws {
    try await SupervisorBench.run { bench in
      try await bench.beginSettled()
      try await bench.adopt(["failover": "on"])
      bench.machine.alive.withLock { $0[.kubelet] = nil }
      try await bench.clock.pass { bench.machine.runs(.kubelet) }
    }
  }

  @Test("The kubelet restarts once if the Node that it has registered is deleted")
  func deletedNode() async throws {
    try await SupervisorBench.run { bench in
      try await bench.beginSettled()
      for exists in [false, true, nil] {
        bench.prerequisites.noteNode(exists: exists)
        try await bench.clock.pass(seconds: 8)
      }
      bench.prerequisites.noteNode(exists: false)
      try await bench.clock.pass(seconds: 2)
      #expect(bench.machine.takeEvents().isEmpty)
      try await bench.clock.pass(seconds: 20)
      #expect(bench.machine.takeEvents() == ["stop kubelet", "start kubelet"])
    }
  }

  @Test("A missing runtime is reported, and commands do not wait for the kubelet")
  func missingRuntime() async throws {
    try await SupervisorBench.run { bench in
      bench.machine.sockets.replace(by: [])
      try await bench.begin(["dns": "on"])
      try await bench.perform { try await $0.reloadFiles() }
      #expect(await bench.row(.kubelet)?.fix == "apt-get install containerd")
      bench.machine.sockets.replace(by: [ComponentPlan.defaultRuntime])
      try await bench.clock.pass { bench.machine.runs(.dns) }
    }
  }

  @Test("muster's containerd starts first, and the kubelet waits for its socket")
  func ownRuntime() async throws {
    try await SupervisorBench.run { bench in
      bench.node.hasManagedPrograms = true
      try await bench.begin()
      #expect(
        bench.machine.takeEvents() == [
          "claim the runtime", "start containerd", "start kube-apiserver",
        ])
      try await bench.clock.pass(seconds: 5)
      #expect(await bench.row(.kubelet)?.state == .waiting)
      #expect(await bench.supervisor.imageImporter == nil)
      #expect(await bench.row(.containerd)?.state == .starting)
      bench.machine.sockets.replace(by: [OwnRuntime.socket])
      try await bench.clock.pass { await bench.row(.kubelet)?.state == .ready }
      #expect(await bench.supervisor.imageImporter != nil)
      #expect(bench.node.directory.exists(PodRemoval.mark(in: bench.node.directory)))
    }
  }

  @Test(
    "Only a kubelet that cannot be told the runtime's socket gets a link to it",
    arguments: [("1.36.0", false), ("1.37.0", true)])
  func linkedRuntime(release: String, isLinked: Bool) async throws {
    try await SupervisorBench.run { bench in
      bench.node.hasManagedPrograms = true
      bench.machine.sockets.replace(by: [OwnRuntime.socket])
      try await bench.begin(release: release)
      try await bench.clock.pass { bench.machine.runs(.kubelet) }
      #expect(bench.machine.takeEvents().contains("link the runtime") == isLinked)
    }
  }

  @Test("A node forwards Services once its kube-proxy has settled, and not before")
  func firstRules() async throws {
    try await SupervisorBench.run { bench in
      try await bench.begin()
      try await bench.clock.pass { bench.machine.runs(.proxy) }
      #expect(await !bench.supervisor.forwardsServices)
      #expect(await bench.supervisor.answer.troubles?.first?.contains("still starting") == true)
      try await bench.clock.pass(seconds: 10)
      #expect(await bench.supervisor.forwardsServices)
      #expect(await bench.supervisor.answer.troubles == [])
    }
  }

  @Test("kube-proxy restarts when it reaches an API server again after a long time")
  func reconnection() async throws {
    try await SupervisorBench.run { bench in
      try await bench.beginSettled()
      bench.cluster.reachesServer.replace(by: false)
      try await bench.clock.pass(seconds: 15)
      #expect(bench.machine.takeEvents().isEmpty)
      #expect(await bench.supervisor.answer.troubles == [])
      bench.machine.answers.replace(by: [.proxy: .unready])
      bench.cluster.reachesServer.replace(by: true)
      try await bench.clock.pass(seconds: 5)
      #expect(bench.machine.takeEvents() == ["stop kube-proxy", "start kube-proxy"])
      #expect(await bench.supervisor.answer.troubles?.first?.contains("catching up") == true)
      bench.machine.answers.replace(by: [:])
      try await bench.clock.pass { await bench.supervisor.answer.troubles == [] }
    }
  }

  @Test("CoreDNS waits for its address, and moves to a new one once it has an API server")
  func dnsAddress() async throws {
    try await SupervisorBench.run { bench in
      try await bench.begin(["dns": "on", "network": "on"])
      try await bench.clock.pass(seconds: 5)
      #expect(!bench.machine.runs(.dns))
      bench.prerequisites.noteNetwork(NetworkProgress(address: .ipv4(0x0af4_0100)))
      try await bench.clock.pass { bench.machine.runs(.dns) }
      bench.cluster.reachesServer.replace(by: false)
      bench.prerequisites.noteNetwork(NetworkProgress(address: .ipv4(0x0af4_0200)))
      try await bench.clock.pass(seconds: 2)
      #expect(bench.machine.starts(of: .dns).count == 1)
      bench.cluster.reachesServer.replace(by: true)
      try await bench.clock.pass(seconds: 2)
      let hosts = bench.machine.starts(of: .dns).map { "\($0.plan.dnsHost)" }
      #expect(hosts == ["10.244.1.0", "10.244.2.0"])
    }
  }

  @Test("The kubelet's turn fails if the network does not follow its settings")
  func networkTurn() async throws {
    try await SupervisorBench.run { bench in
      try await bench.beginSettled(["network": "on"])
      bench.prerequisites.noteNetwork(NetworkProgress(problem: "no VXLAN"))
      let words = await failure { _ = try await bench.take(.set, of: .kubelet) }
      #expect(words == "the network of the pods: no VXLAN")
      bench.prerequisites.noteNetwork(NetworkProgress(address: .ipv4(0x0af4_0100)))
      #expect(try await bench.take(.set, of: .kubelet) == .done)
    }
  }
}
