import Glibc
import NodeKit
import Platform
import Projections
import Rules
import Testing

@testable import Agent
@testable import Kubernetes
@testable import PodNetwork

@Suite("Machines that are less kind than the lab")
struct HostTests {
  @Test("What /proc lacks is nil, and what cannot be read there is an error")
  func unreadableProc() throws {
    #expect(try ProcFiles.processes().contains(getpid()))
    #expect(try ProcFiles.read("/proc/0/stat") == nil)
    #expect(throws: Failure.self) { try ProcFiles.read("/proc/sys") }
    #expect(throws: Failure.self) { try ProcFiles.processes(in: "/proc/0") }
  }

  @Test("The link to muster's runtime never replaces or removes another's socket")
  func usualSocket() throws {
    let directory = ComponentNode.temporary().directory
    defer { try? directory.remove(directory.path) }
    let socket = UsualSocket(path: directory.path + "/containerd.sock")
    try directory.write([1], to: socket.path)
    try socket.link()
    socket.remove()
    #expect(FileStatus(socket.path)?.size == 1)

    try directory.remove(socket.path)
    try socket.link()
    #expect(FileStatus(socket.path)?.size == .init(OwnRuntime.socket.count))
    socket.remove()
    #expect(FileStatus(socket.path) == nil)
  }

  @Test("The memory cgroup is missed where the kernel's version of cgroups lacks it")
  func memoryCgroup() {
    func isMissed(_ controllers: String?, _ table: String?) -> Bool {
      MemoryCgroup.obstacle(controllers: controllers, table: table) != nil
    }
    #expect(isMissed("cpuset cpu io pids\n", "memory\t0\t90\t1\n"))
    #expect(!isMissed("cpuset cpu io memory\n", "cpu\t0\t90\t1\n"))
    #expect(isMissed(nil, "cpu\t1\t9\t1\nmemory\t0\t1\t0\n"))
    #expect(!isMissed(nil, "memory\t3\t9\t1\n") && !isMissed(nil, nil))
  }

  @Test("The kubelet takes the cgroup driver of the default runtime", arguments: ["runc", "gpu"])
  func cgroupDriver(defaultRuntime: String) {
    let configuration = """
      default_runtime_name = "\(defaultRuntime)"
      [plugins."io.containerd.grpc.v1.cri".containerd.runtimes.gpu.options]
      SystemdCgroup = true
      [plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc.options]
      SystemdCgroup = false
      """
    let facts = RuntimeFacts(configuration: configuration, version: "")
    #expect(facts.usesSystemd == (defaultRuntime == "gpu"))
  }

  @Test("Only a busy server is asked again")
  func busyServer() {
    func isBusy(_ status: String) -> Bool {
      Transfer(code: 22, output: "curl: (22) The requested URL returned error: \(status)")
        .metBusyServer
    }
    #expect(isBusy("503") && isBusy("429 Too Many Requests") && !isBusy("404"))
    #expect(!Transfer(code: 0, output: "returned error: 503").metBusyServer)
  }

  @Test("Only a layer with nothing but an empty program is taken for a broken pause image")
  func emptiedLayers() throws {
    let directory = ComponentNode.temporary().directory
    defer { try? directory.removeTree(directory.path) }
    let layers = directory.path + "/io.containerd.snapshotter.v1.overlayfs/snapshots"
    try directory.write([], to: layers + "/1/fs/pause", mode: 0o700)
    try directory.write([1], to: layers + "/2/fs/pause", mode: 0o700)
    try directory.write([], to: layers + "/3/fs/pause")
    try directory.write([], to: layers + "/4/fs/pause", mode: 0o700)
    try directory.write([], to: layers + "/4/fs/play")
    #expect(try ImageImport.emptiedPauseLayers(in: directory.path) == [layers + "/1/fs"])
  }

  @Test("Pressure on a Node is an alert, and its absence is none", arguments: ["True", "False"])
  func pressure(status: String) throws {
    var node = Node(named: "n2")
    let conditions =
      #"[{"type":"Ready","status":"True"},{"type":"DiskPressure","status":"\#(status)"}]"#
    node.status.conditions = try JSON.decode([ObjectCondition].self, Array(conditions.utf8))
    let alert = OwnNodeKeeper.pressureAlert(of: node)
    #expect(alert?.text.hasPrefix("n2 lacks disk space") == (status == "True" ? true : nil))
  }

  @Test(
    "muster's firewall rules stand behind the operator's, and before a final refusal",
    arguments: [
      "-j REJECT --reject-with icmp-host-prohibited", #"-m comment --comment "the rest" -j DROP"#,
    ])
  func finalRefusal(refusal: String) {
    let comment = "muster-pods-0-10.244.0.0/16"
    let rule = "-s 10.244.0.0/16 -m comment --comment \(comment) -j ACCEPT"
    func changes(_ rules: String...) -> [String] {
      FirewallExceptions.changes(
        toHave: [comment: "INPUT \(rule)"],
        in: "-P INPUT ACCEPT\n-A OUTPUT -j DROP\n" + rules.map { "-A INPUT \($0)\n" }.joined())
    }
    let operators = "-s 10.244.7.0/24 -j DROP"
    #expect(changes(operators) == ["-A INPUT \(rule)"])
    #expect(changes(operators, refusal) == ["-I INPUT 2 \(rule)"])
    #expect(changes(refusal, rule) == ["-D INPUT \(rule)", "-I INPUT 1 \(rule)"])
    #expect(changes(operators, rule, refusal).isEmpty)
    #expect(changes(rule, rule) == ["-D INPUT \(rule)"])
  }

  @Test("They also stand before a jump from which no packet returns, and behind any other jump")
  func refusalInAnotherChain() {
    let comment = "muster-pods-0-10.244.0.0/16"
    let rule = "-s 10.244.0.0/16 -m comment --comment \(comment) -j ACCEPT"
    let listing = """
      -A INPUT -j before
      -A INPUT -p tcp -j last
      -A INPUT -j after
      -A INPUT -j track
      -A INPUT \(rule)
      -A after -j last
      -A before -j not-local
      -A last -p icmp -j ACCEPT
      -A last -j REJECT --reject-with icmp-port-unreachable
      -A not-local -m addrtype --dst-type LOCAL -j RETURN
      -A not-local -j DROP
      """
    let changes = FirewallExceptions.changes(toHave: [comment: "INPUT \(rule)"], in: listing)
    #expect(changes == ["-D INPUT \(rule)", "-I INPUT 3 \(rule)"])
  }
}
