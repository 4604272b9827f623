import Basics
import Fakes
import Membership
import NodeKit
import Platform
import Testing

@testable import Kubernetes

@Suite("Components start, and count as ready, as soon as the facts allow", .timeLimit(.minutes(5)))
struct QuickStartTests {
  private static let metric = "kubeproxy_sync_proxy_rules_last_timestamp_seconds"

  @Test("Services count as forwarded once kube-proxy says so, and the probes are woken")
  func firstSync() async throws {
    try await SupervisorBench.run { bench in
      try await bench.begin(["probes": "on", SettingKey.serviceRange: "10.96.0.0/16"])
      try await bench.clock.pass { bench.machine.runs(.proxy) }
      let page = "http://127.0.0.1:10249/metrics"
      bench.machine.pages.replace(by: [page: "\(Self.metric){ip_family=\"IPv6\"} 1.7e+09\n"])
      try await bench.clock.pass(seconds: 1)
      #expect(await !bench.supervisor.forwardsServices)

      let version = bench.supervisor.readiness.version
      bench.machine.pages.replace(by: [page: "\(Self.metric){ip_family=\"IPv4\"} 1.7e+09\n"])
      try await bench.clock.pass(seconds: 1)
      #expect(await bench.supervisor.forwardsServices)
      #expect(bench.supervisor.readiness.version > version)
    }
  }

  @Test("The metric of an older kube-proxy has no family, and is zero before the first sync")
  func olderMetric() {
    let answers = ["0", "1.7e+09"].map {
      KubeProxyRules.hasSynced([false, true], by: "# TYPE \(Self.metric)\n\(Self.metric) \($0)\n")
    }
    #expect(answers == [false, true])
  }

  @Test("A program that is still being fetched starts when it arrives, and restarts no other")
  func arrival() async throws {
    try await SupervisorBench.run { bench in
      let directory = bench.node.directory
      let programs = try bench.programDirectory("1.34.0")
      let list = "1.34.0 amd64 kube-scheduler=\(Digest(words: [1, 2, 3, 4]))"
      try directory.write(Array(list.utf8), to: programs + "/list")
      try directory.remove(programs + "/containerd")
      try directory.move(programs + "/kube-scheduler", to: programs + "/kube-scheduler.part")
      bench.node.hasManagedPrograms = true
      try await bench.begin(directory: programs)
      try await bench.clock.pass(seconds: 10)
      #expect(Set(bench.machine.alive.value.keys) == [.apiserver, .controllers, .kubelet, .proxy])

      _ = bench.machine.takeEvents()
      try directory.move(programs + "/kube-scheduler.part", to: programs + "/kube-scheduler")
      try await bench.clock.pass(seconds: 1)
      #expect(bench.machine.takeEvents() == ["start kube-scheduler"])
    }
  }

  @Test("Only the API server of a small machine keeps a smaller heap")
  func heap() {
    func environment(of component: Component, kibibytes: Int) -> [String] {
      var machine = MachineFacts()
      machine.read { $0 == "/proc/meminfo" ? "MemTotal:        \(kibibytes) kB\n" : "" }
      return ComponentPlan(component, on: .temporary(), overrides: [:], machine: machine)
        .environment
    }
    #expect(environment(of: .apiserver, kibibytes: 1_890_000) == ["GOGC=40"])
    #expect(environment(of: .apiserver, kibibytes: 3_880_000).isEmpty)
    #expect(environment(of: .kubelet, kibibytes: 1_890_000).isEmpty)
  }
}
