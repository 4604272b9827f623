import AgentAPI
import ArgumentParser
import Components
import Glibc
import NodeFiles
import Platform

struct Kubectl: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "kubectl",
    abstract: "Run kubectl with this node's kubeconfig.",
    discussion: """
      All arguments go to kubectl, except --data-dir, which selects the local agent. It is the \
      kubectl in the folder of the agent's --kubernetes, or else the one in PATH. \
      If kubectl is not installed, get nodes works all the same.

      Examples:

        muster kubectl get nodes
      """)

  @Argument(parsing: .captureForPassthrough, help: "Arguments for kubectl.")
  var arguments: [String] = []

  func run() async throws {
    let (folder, words) = try Self.split(arguments)
    let directory = DataDirectory(folder ?? LocalAgent.defaultPath)
    try directory.requireReadable()
    if let path = Self.find(for: directory) {
      try await Self.replaceProcess(path, words, directory)
    }
    guard let format = Self.format(words) else {
      try directory.requireNode()
      if try NodeFile.load(directory)?.isArbiter == true {
        throw Failure("an arbiter has no kubectl. Type this on another control-plane node")
      }
      throw Failure(
        "kubectl is not installed (it is not in PATH); without it only this is answered: "
          + "muster kubectl get nodes [-o wide]")
    }
    Terminal.out(try await LocalClient(directory).call(API.nodes.query("format=\(format)")))
  }

  /// Replaces this process with kubectl; returns only by throwing.
  private static func replaceProcess(
    _ path: String, _ words: [String], _ directory: DataDirectory
  ) async throws -> Never {
    guard let kubeconfig = try directory.read(directory.kubeconfig) else {
      throw try Config.missing(directory)
    }
    let text = String(decoding: kubeconfig, as: UTF8.self)
    var file = directory.kubeconfig
    // `kubectl config` shows and edits the file itself.
    if !words.contains("config"),
      let byProxy = try await KubeconfigByProxy(insteadOf: text, in: directory)
    {
      file = try byProxy.publish()
    }
    setenv("KUBECONFIG", file, 1)
    bypassProxies(to: text)
    signal(SIGPIPE, SIG_DFL)
    execv(path, (["kubectl"] + words).map { strdup($0) } + [nil])
    throw Failure("cannot run \(path): \(String(cString: strerror(errno)))")
  }

  /// Exempts the cluster's own API server from the HTTP proxy in the environment.
  private static func bypassProxies(to kubeconfig: String) {
    guard let server = KubeconfigByProxy.server(in: kubeconfig) else { return }
    // kubectl reads no_proxy if NO_PROXY is empty.
    let name = ["NO_PROXY", "no_proxy"].first { environment($0) != nil } ?? "NO_PROXY"
    setenv(name, (environment(name).map { $0 + "," } ?? "") + server, 1)
  }

  /// Separates `--data-dir` from kubectl's arguments; everything after `--` is passed on.
  private static func split(_ all: [String]) throws -> (folder: String?, words: [String]) {
    var folder: String?
    var words: [String] = []
    var rest = all[...]
    while let word = rest.popFirst() {
      if word == "--" { return (folder, words + [word] + rest) }
      if word == "--data-dir" {
        guard let value = rest.popFirst() else {
          throw ValidationError("Missing value for '--data-dir <dir>'")
        }
        folder = value
      } else if word.hasPrefix("--data-dir=") {
        folder = String(word.dropFirst("--data-dir=".count))
      } else {
        words.append(word)
      }
    }
    return (folder, words)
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

  /// Returns the kubectl beside the components that muster runs, or else the one in PATH.
  private static func find(for directory: DataDirectory) -> String? {
    let path = (environment("PATH") ?? "/usr/bin:/bin").split(separator: ":").map(String.init)
    return ([directory.programFolder].compactMap(\.self) + path).map { $0 + "/kubectl" }
      .first { access($0, X_OK) == 0 }
  }
}
