import ArgumentParser
import Basics
import Glibc
import Kubernetes
import Membership
import NodeKit
import Platform
import Projections
import SoftwareFeature
import UndoFeature

struct Kubectl: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "kubectl",
    abstract: "Run kubectl with this node's kubeconfig.",
    discussion: """
      All arguments go to kubectl, except --data-dir, which selects the local agent. It is the \
      kubectl in the directory of the agent's --kubernetes, or else the one in PATH. \
      If kubectl is not installed, get nodes works all the same. A user without root needs a \
      kubeconfig of their own, from muster user add.

      With --at, a reading command gets the objects as they were at \(ObjectMoment.forms).

      Examples:

        muster kubectl get nodes
        muster kubectl --at 02:30Z get pods -A
      """)

  @Argument(
    parsing: .captureForPassthrough, help: "Arguments for kubectl.",
    completion: .words(of: "kubectl"))
  var arguments: [String] = []

  func run() async throws {
    let program = try ClientProgram(arguments, taking: ["--at"], needsRoot: false)
    let directory = program.directory
    do { try directory.requireReadable() } catch {
      try PublicKubectl.run(program, refusal: error)
    }
    if let moment = program.options["--at"] {
      return try await Self.runInPast(program, at: try ObjectMoment(typed: moment))
    }
    await Self.fetchAtFirstUse(directory)
    if let path = program.find("kubectl") {
      // `kubectl config` shows and edits the file itself.
      var mayUseProxy = !program.words.contains("config")
      if mayUseProxy, KubernetesCommand.noteIfStopped(directory) {
        mayUseProxy = await Self.reachesAPIServer(directory)
      }
      try await program.passKubeconfig(mayUseProxy: mayUseProxy)
      try program.run(path, as: "kubectl")
    }
    guard let format = Self.format(program.words) else {
      try directory.requireNode()
      if try NodeFile.load(directory)?.isArbiter == true {
        throw Failure("an arbiter has no kubectl. Type this on another server")
      }
      throw Failure(
        "kubectl is not installed (it is not in PATH); without it only this is answered: "
          + "muster kubectl get nodes [-o wide]")
    }
    Terminal.out(try await LocalClient(directory).nodesText(format: format))
  }

  /// Through a proxy without any server, kubectl would try for most of a minute.
  private static func reachesAPIServer(_ directory: DataDirectory) async -> Bool {
    // Without an agent that answers, there is no proxy either.
    let list = try? await LocalClient(directory).call(API.endpoints, timeout: .seconds(5))
    for address in (list?.servers ?? []).compactMap({ $0.apiserver.flatMap { Address($0) } })
    where await KubeconfigByProxy.listens(address) {
      return true
    }
    return false
  }

  /// A worker joins without kubectl. If it does not come, the one in PATH serves.
  private static func fetchAtFirstUse(_ directory: DataDirectory) async {
    do {
      let store = ProgramStore(directory)
      guard let set = try store.current, try !store.missing(of: set, among: ["kubectl"]).isEmpty
      else { return }
      if isatty(STDERR_FILENO) == 1 { Terminal.note("get kubectl from the control plane") }
      while try await !LocalClient(directory).call(API.fetchKubectl).isEmpty {}
    } catch {
      Terminal.note("warning: this node has not got its kubectl yet: \(error)")
    }
  }

  private static func runInPast(_ program: ClientProgram, at moment: ObjectMoment) async throws {
    let (position, objects) = try await NodeArchive.read(program.directory) { archive in
      let position = try archive.position(at: moment)
      return (position, try archive.reader.objects(at: position).loaded())
    }
    let decoder = try ObjectDecoder(program.directory)
    let unreadable = objects.filter { !decoder.canRead($0) }.map(\.key.description)
    if !unreadable.isEmpty {
      Terminal.note(
        "warning: \(escapedForDisplay(shortList(unreadable))) cannot be shown: "
          + "\(ObjectChange.reasonsToWithhold), or under a key that this node lacks")
    }
    let code = try await PastServer.with(
      objects.filter(decoder.canRead), at: position.revision, programs: decoder.programs,
      decoder.settings
    ) { [words = program.words] in
      Terminal.noteOutput()
      return try $0.kubectl(words)
    }
    if code != 0 { throw ExitCode(code) }
  }

  /// Returns the format of the node table that these arguments request; nil for any other request.
  private static func format(_ words: [String]) -> String? {
    guard words.count >= 2, words[0] == "get", ["no", "node", "nodes"].contains(words[1]) else {
      return nil
    }
    switch words.dropFirst(2).joined(separator: " ") {
    case "": return "table"
    case "-o wide", "-owide", "-o=wide", "--output wide", "--output=wide": return "wide"
    default: return nil
    }
  }
}
