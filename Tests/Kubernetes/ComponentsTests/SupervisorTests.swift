import Fakes
import Membership
import NodeKit
import Platform
import Testing

@testable import Kubernetes

@Suite("The supervisor keeps programs running", .timeLimit(.minutes(5)))
struct SupervisorTests {
  @Test("Nothing starts before the settings, and no client before the API server is ready")
  func startOrder() async throws {
    try await SupervisorBench.run { bench in
      bench.machine.answers.replace(by: [.apiserver: .unready])
      try await bench.begin(nil)
      try await bench.clock.pass(seconds: 5)
      #expect(bench.machine.takeEvents().isEmpty)
      try await bench.adopt([:])
      try await bench.clock.pass(seconds: 5)
      #expect(bench.machine.takeEvents() == ["start kube-apiserver"])
      bench.machine.answers.replace(by: [:])
      try await bench.clock.pass { bench.machine.runs(.proxy) }
      let clients = ["kube-controller-manager", "kube-scheduler", "kubelet", "kube-proxy"]
      #expect(bench.machine.takeEvents() == clients.map { "start \($0)" })
    }
  }

  @Test("A component that systemd has started again is taken over")
  func restartedBySystemd() async throws {
    try await SupervisorBench.run { bench in
      try await bench.beginSettled()
      let old = try #require(bench.machine.alive.value[.kubelet])
      let new = bench.machine.start(old.plan, program: old.program, inputs: old.process.inputs)
      try await bench.clock.pass(seconds: 30)
      #expect(bench.machine.starts(of: .kubelet).count == 2)
      #expect(await bench.row(.kubelet)?.pid == new?.pid)
    }
  }

  @Test("A component that keeps ending is started ever more slowly")
  func crashLoop() async throws {
    try await SupervisorBench.run { bench in
      bench.machine.crashes.replace { $0.plan.component == .scheduler }
      try await bench.begin()
      try await bench.clock.pass { bench.machine.starts(of: .scheduler).count == 8 }
      let times = bench.machine.starts(of: .scheduler).map(\.second)
      for (index, backoff) in [0, 1, 2, 4, 8, 16, 30].enumerated() {
        let pause = times[index + 1] - times[index]
        #expect((backoff...backoff + 3).contains(pause))
      }
      let row = await bench.row(.scheduler)
      #expect(row?.state == .failing)
      #expect(row?.restarts == 7)
      #expect(row?.lastLines == ["last words"])
    }
  }

  @Test("A silent process is restarted after a minute, and an unready one is only reported")
  func hungProcess() async throws {
    try await SupervisorBench.run { bench in
      try await bench.beginSettled()
      bench.machine.answers.replace(by: [.scheduler: .silence, .controllers: .unready])
      try await bench.clock.pass(seconds: 55)
      #expect(bench.machine.takeEvents().isEmpty)
      try await bench.clock.pass(seconds: 15)
      #expect(bench.machine.takeEvents() == ["stop kube-scheduler", "start kube-scheduler"])
      #expect(await bench.row(.controllers)?.problem == "it says that it is not ready")
    }
  }

  @Test("A stable component is asked less often than the API server, and an unready one as often")
  func questions() async throws {
    try await SupervisorBench.run { bench in
      try await bench.beginSettled()
      bench.machine.answers.replace(by: [.controllers: .unready])
      try await bench.clock.pass(seconds: 20)
      #expect(await bench.row(.controllers)?.state == .failing)
      bench.machine.questions.replace(by: [:])
      try await bench.clock.pass(seconds: 60)
      let questions = bench.machine.questions.value
      #expect((9...12).contains(questions[.scheduler] ?? 0))
      #expect(questions[.apiserver] ?? 0 >= 29 && questions[.controllers] ?? 0 >= 29)
    }
  }

  @Test("A component waits while another program has its port")
  func takenPort() async throws {
    try await SupervisorBench.run { bench in
      bench.machine.takenPorts.replace(by: [10259])
      try await bench.begin()
      try await bench.clock.pass { bench.machine.runs(.proxy) }
      #expect(await bench.row(.scheduler)?.problem == "port 10259 is in use by process 7 (nginx)")
      bench.machine.takenPorts.replace(by: [])
      try await bench.clock.pass { bench.machine.runs(.scheduler) }
    }
  }

  @Test("Flags with which a component ends are taken back, but only with a majority")
  func flagsTakenBack() async throws {
    try await SupervisorBench.run { bench in
      try await bench.beginSettled()
      bench.machine.crashes.replace { $0.plan.flags.has("bad") }
      try bench.writeFlags("--bad", of: .scheduler)
      bench.cluster.hasMajority.replace(by: false)
      let first = await failure { try await bench.change(.restart(components: ["kube-scheduler"])) }
      #expect(first.hasPrefix("kube-scheduler: it ended with exit code 1"))
      bench.cluster.hasMajority.replace(by: true)
      let second = await failure {
        try await bench.change(.restart(components: ["kube-scheduler"]))
      }
      #expect(second.hasPrefix("kube-scheduler: it keeps its earlier flags"))
      #expect(await bench.row(.scheduler)?.state == .ready)
    }
  }

  @Test("A setting restarts only the component whose flags it changes")
  func newSetting() async throws {
    try await SupervisorBench.run { bench in
      try await bench.beginSettled()
      try await bench.adopt(["kube-scheduler.v": "4"])
      try await bench.clock.pass(seconds: 5)
      #expect(bench.machine.takeEvents() == ["stop kube-scheduler", "start kube-scheduler"])
      #expect(await bench.supervisor.flag("v", of: .scheduler) == "4")
    }
  }

  @Test("The next agent takes the processes over without a restart")
  func takeover() async throws {
    try await SupervisorBench.run { bench in
      try await bench.beginSettled()
      await bench.supervisor.end()
      try await bench.begin(nil)
      try await bench.change(.start)
      #expect(bench.machine.takeEvents().isEmpty)
    }
  }

  @Test("While processes cannot be listed, that is reported, and none is started a second time")
  func unlistedProcesses() async throws {
    try await SupervisorBench.run { bench in
      try await bench.beginSettled()
      await bench.supervisor.end()
      bench.machine.listsProcesses.replace(by: false)
      try await bench.begin()
      // After ten seconds without an agent, kube-proxy would be restarted on purpose.
      try await bench.clock.pass(seconds: 3)
      let problem = "it is not known which components run: cannot read /proc"
      #expect(await bench.supervisor.answer.problem == problem)
      #expect(await failure { try await bench.change(.stop) } == problem)

      bench.machine.listsProcesses.replace(by: true)
      try await bench.clock.pass(seconds: 10)
      try await bench.change(.start)
      #expect(bench.machine.takeEvents().isEmpty)
    }
  }

  @Test("The inputs of a process keep the form in which earlier releases wrote them")
  func inputWords() throws {
    let release = try #require(KubernetesRelease("1.34.3"))
    let words = [false: "1.34.3,a%20b,12ab", true: "1.34.3,a%20b,12ab,detached"]
    for (isDetached, word) in words {
      let inputs = ComponentInputs(
        release: release, directory: "a b", digest: "12ab", isDetached: isDetached)
      #expect(inputs.word == word)
      #expect(ComponentInputs(word: word) == inputs)
    }
  }

  @Test("A stop ends the API server last, and outlasts the agent")
  func stop() async throws {
    try await SupervisorBench.run { bench in
      try await bench.beginSettled()
      try await bench.change(.stop)
      #expect(bench.machine.takeEvents().dropFirst(4) == ["stop kube-apiserver"])
      await bench.supervisor.end()
      try await bench.begin()
      #expect(bench.machine.alive.value.isEmpty)
      try await bench.change(.start)
      #expect(bench.machine.alive.value.count == 5)
    }
  }

  @Test("Pods are withdrawn once the kubelet has stopped, while all other components still run")
  func withdrawal() async throws {
    try await SupervisorBench.run { bench in
      try await bench.beginSettled()
      let before = Shared<[String]>([])
      try await bench.perform { [machine = bench.machine] supervisor in
        try await supervisor.change(.stopPodsInPlace, report: { _ in }) { request in
          before.replace(by: machine.takeEvents() + ["moves: \(request.movesPods)"])
        }
      }
      #expect(before.value == ["stop kubelet", "moves: false"])
      #expect(bench.machine.alive.value.isEmpty)
    }
  }

  @Test(
    "A shutdown withdraws the pods, and changes nothing for the next boot",
    arguments: [false, true])
  func shutdown(wasStopped: Bool) async throws {
    try await SupervisorBench.run { bench in
      try await bench.beginSettled()
      if wasStopped { try await bench.change(.stop) }
      _ = bench.machine.takeEvents()
      let before = Shared<[String]>([])
      try await bench.perform { [machine = bench.machine] supervisor in
        try await supervisor.change(.shutDown, report: { _ in }) { _ in
          before.replace(by: machine.takeEvents() + ["withdraw"])
        }
      }
      #expect(before.value == (wasStopped ? [] : ["stop kubelet"]) + ["withdraw"])
      #expect(bench.machine.takeEvents() == [])
      await bench.supervisor.end()
      #expect(try bench.node.directory.isKubernetesStopped == wasStopped)
    }
  }

  @Test("Records that cannot be read are reported and kept, and a stopped Kubernetes stays so")
  func unreadableRecords() async throws {
    try await SupervisorBench.run { bench in
      try await bench.beginSettled()
      try await bench.change(.stop)
      await bench.supervisor.end()
      _ = bench.machine.takeEvents()
      let directory = bench.node.directory
      let file = bench.node.directory.components + "/state.json"
      let whole = try #require(try directory.read(file))
      try directory.write(Array("{".utf8), to: file)

      try await bench.begin(nil)
      await #expect(throws: Failure.self) { try await bench.adopt([:]) }
      #expect(await failure { try await bench.change(.start) }.contains("is damaged"))
      try await bench.clock.pass(seconds: 10)
      #expect(await bench.supervisor.answer.problem?.hasSuffix("\(file).damaged") == true)
      #expect(try directory.read(file) == Array("{".utf8))

      try directory.write(whole, to: file)
      try await bench.clock.pass(seconds: 10)
      #expect(await bench.supervisor.isStopped)
      #expect(await bench.supervisor.answer.problem == nil)
      #expect(bench.machine.takeEvents().isEmpty)
    }
  }

  @Test("An upgrade whose API server fails is undone, and stops nothing else")
  func failedUpgrade() async throws {
    try await SupervisorBench.run { bench in
      try await bench.beginSettled()
      let new = try bench.programDirectory("1.35.0")
      bench.machine.crashes.replace { $0.program.hasPrefix(new) }
      let words = await failure { try await bench.change(.upgrade(folder: new)) }
      #expect(words.hasPrefix("the upgrade to 1.35.0 failed and was undone."))
      #expect(Set(bench.machine.takeEvents()) == ["stop kube-apiserver", "start kube-apiserver"])
      #expect(await bench.supervisor.hasSettledAPIServer)
      #expect(bench.cluster.announced.value == ["1.34.0"])

      bench.machine.crashes.replace { _ in false }
      try await bench.change(.upgrade(folder: new))
      #expect(bench.cluster.announced.value == ["1.34.0", "1.35.0"])
      #expect(try bench.node.directory.programDirectory == new)
    }
  }

  @Test("A turn upgrades one component or is undone, and the kubelet's needs a drain")
  func upgradeInTurns() async throws {
    try await SupervisorBench.run { bench in
      try await bench.beginSettled()
      let new = try bench.programDirectory("1.35.0")
      #expect(try await bench.take(.upgrade, of: .apiserver, directory: new) == .done)
      await bench.supervisor.end()
      try await bench.begin()
      try await bench.change(.start)
      #expect(bench.machine.takeEvents() == ["stop kube-apiserver", "start kube-apiserver"])

      #expect(try await bench.take(.upgrade, of: .kubelet, directory: new) == .needsDrain)
      bench.machine.crashes.replace { $0.program.hasPrefix(new) }
      let words = await failure {
        _ = try await bench.take(.upgrade, of: .kubelet, directory: new, isDrained: true)
      }
      #expect(words.hasPrefix("it runs 1.34.0 again."))
      #expect(bench.machine.runs(.kubelet))
    }
  }

  @Test("The log gets a new minor version only once its API server works")
  func trial() async throws {
    try await SupervisorBench.run { bench in
      try await bench.beginSettled()
      await bench.supervisor.end()
      bench.machine.answers.replace(by: [.apiserver: .unready])
      try await bench.begin(release: "1.35.0")
      try await bench.clock.pass(seconds: 5)
      #expect(bench.cluster.announced.value == ["1.34.0"])
      bench.machine.answers.replace(by: [:])
      try await bench.clock.pass { bench.cluster.announced.value.last == "1.35.0" }
    }
  }
}
