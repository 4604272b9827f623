import Basics
import Fakes
import Membership
import NodeKit
import Platform
import Transport

@testable import Kubernetes

/// Processes that exist only as values. A program is a file with its release in it.
final class FakeLauncher: ComponentLauncher, ComponentProbe {
  struct Launch {
    let process: ComponentProcess
    let plan: ComponentPlan
    let program: String
    let second: Int
  }

  /// What has happened, like `start kubelet`, `stop kubelet` and `kill kubelet`.
  let events = Shared<[String]>([])
  let alive = Shared<[Component: Launch]>([:])
  private let launches = Shared<[Launch]>([])

  /// The components that are not listed are ready.
  let answers = Shared<[Component: RestartPolicy.Answer]>([:])
  /// By their addresses.
  let pages = Shared<[String: String]>([:])
  /// How often each was asked.
  let questions = Shared<[Component: Int]>([:])
  /// Returns whether a process ends right after its start.
  let crashes = Shared<@Sendable (Launch) -> Bool>({ _ in false })
  let sockets = Shared([ComponentPlan.defaultRuntime])
  let listsProcesses = Shared(true)
  let takenPorts = Shared<[UInt16]>([])
  /// Whether each domain has a wildcard. The name server is silent about the others.
  let wildcards = Shared<[String: Bool]>([:])
  let ownAddresses = Shared<[MachineAddress]>([])
  private let clock: FakeClock

  init(clock: FakeClock) { self.clock = clock }

  func starts(of component: Component) -> [Launch] {
    launches.value.filter { $0.plan.component == component }
  }
  func runs(_ component: Component) -> Bool { alive.value[component] != nil }
  /// Returns the events since the last call.
  func takeEvents() -> [String] { events.replace(by: []) }

  // MARK: As a launcher

  func release(of program: String) throws -> KubernetesRelease {
    guard let release = KubernetesRelease(try PathReader.text(of: program) ?? "") else {
      throw Failure("\(program) names no release")
    }
    return release
  }

  func claimRuntime() { events.withLock { $0.append("claim the runtime") } }
  func linkRuntime() { events.withLock { $0.append("link the runtime") } }

  func running() throws -> [ComponentProcess] {
    guard listsProcesses.value else { throw Failure("cannot read /proc") }
    return alive.value.values.map(\.process)
  }

  func start(_ plan: ComponentPlan, program: String, inputs: ComponentInputs) -> ComponentProcess? {
    let process = ComponentProcess(
      component: plan.component, pid: Int32(launches.value.count), scope: plan.node.scope,
      inputs: inputs, startTime: nil)
    let launch = Launch(process: process, plan: plan, program: program, second: clock.seconds)
    launches.withLock { $0.append(launch) }
    events.withLock { $0.append("start \(plan.component.rawValue)") }
    if !crashes.value(launch) { alive.withLock { $0[plan.component] = launch } }
    return process
  }

  func ending(of process: ComponentProcess) -> String? {
    alive.value[process.component]?.process.pid == process.pid ? nil : "ended with exit code 1"
  }

  func stop(_ process: ComponentProcess, isOrderly: Bool) {
    guard ending(of: process) == nil else { return }
    alive.withLock { $0[process.component] = nil }
    events.withLock { $0.append("\(isOrderly ? "stop" : "kill") \(process.component.rawValue)") }
  }

  func outputCommand(_ component: Component) -> String { "tail \(component.rawValue).log" }
  func lastLines(_ component: Component) -> [String] { ["last words"] }
  func rotateLog(_ component: Component) {}

  // MARK: As a probe

  func ask(_ url: String, with credentials: ClientCredentials?) -> RestartPolicy.Answer {
    let listener = alive.value.first { $0.value.plan.readinessURL == url }
    guard let component = listener?.key else { return .silence }
    questions.withLock { $0[component, default: 0] += 1 }
    // A hardened API server refuses anonymous requests.
    if component == .apiserver, credentials == nil { return .unready }
    return answers.value[component] ?? .ready
  }

  func page(at url: String) -> String? { pages.value[url] }

  func holder(of address: Address) -> String? {
    takenPorts.value.contains(address.port) ? "process 7 (nginx)" : nil
  }
  func hasRuntime(at socket: String) -> Bool { sockets.value.contains(socket) }
  func askRuntime() -> RuntimeFacts { RuntimeFacts() }
  func hasWildcard(_ domain: String, at server: Host) throws -> Bool {
    guard let answer = wildcards.value[domain] else { throw Failure("no answer") }
    return answer
  }
  var addresses: [MachineAddress] { ownAddresses.value }
  var kernelObstacle: String? { nil }

  func close() {}
}

/// A healthy cluster with one API server, until a test changes that.
final class FakeCluster: ComponentHost {
  let hasOtherServer = Shared(false)
  let reachesServer = Shared(true)
  let hasBrokenDatastore = Shared(false)
  let hasMajority = Shared(true)
  let announced = Shared<[String]>([])

  func certificate(_ kind: CertificateKind, addresses: [Host]) throws -> String {
    throw Failure("only a worker asks for certificates")
  }
  func skewViolation(of release: KubernetesRelease) -> String? { nil }
  func hasAPIServer(before release: KubernetesRelease) -> Bool { false }
  func hasOtherReadyAPIServer() -> Bool { hasOtherServer.value }
  func reachesAPIServer() -> Bool { reachesServer.value }
  func isDatastoreBroken() -> Bool { hasBrokenDatastore.value }
  func isAvailable() -> Bool { hasMajority.value }
  func announce(_ release: KubernetesRelease) { announced.withLock { $0.append("\(release)") } }
}
