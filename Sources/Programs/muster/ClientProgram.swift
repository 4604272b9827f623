import AgentAPI
import ArgumentParser
import Components
import Glibc
import NodeFiles
import Platform

/// The command line of a program that muster only starts, like kubectl.
struct ClientProgram {
  let directory: DataDirectory
  /// All arguments except `--data-dir`.
  let words: [String]

  /// Everything after `--` is passed on.
  init(_ arguments: [String]) throws {
    var folder = LocalAgent.defaultPath
    var words: [String] = []
    var rest = arguments[...]
    while let word = rest.popFirst() {
      if word == "--" {
        words += [word] + rest
        break
      }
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
    self.words = words
    directory = DataDirectory(folder)
    try directory.requireReadable()
  }

  /// Returns the program beside the components that muster runs, or else the one in PATH.
  func find(_ name: String) -> String? {
    let path = (environment("PATH") ?? "/usr/bin:/bin").split(separator: ":").map(String.init)
    return ([directory.programFolder].compactMap(\.self) + path).map { "\($0)/\(name)" }
      .first { access($0, X_OK) == 0 }
  }

  /// Gives the program this node's kubeconfig.
  /// - Parameter mayUseProxy: whether it may get a copy that leads past a server which is down.
  func passKubeconfig(mayUseProxy: Bool) async throws {
    guard let kubeconfig = try directory.read(directory.kubeconfig) else {
      throw try Config.missing(directory)
    }
    let text = String(decoding: kubeconfig, as: UTF8.self)
    var file = directory.kubeconfig
    if mayUseProxy, let byProxy = try await KubeconfigByProxy(insteadOf: text, in: directory) {
      file = try byProxy.publish()
    }
    setenv("KUBECONFIG", file, 1)
    Self.bypassProxies(to: text)
  }

  /// Replaces this process with the program; returns only by throwing.
  func run(_ path: String, as name: String) throws -> Never {
    signal(SIGPIPE, SIG_DFL)
    execv(path, ([name] + words).map { strdup($0) } + [nil])
    throw Failure("cannot run \(path): \(String(cString: strerror(errno)))")
  }

  /// Exempts the cluster's own API server from the HTTP proxy in the environment.
  private static func bypassProxies(to kubeconfig: String) {
    guard let server = KubeconfigByProxy.server(in: kubeconfig) else { return }
    // Go reads no_proxy if NO_PROXY is empty.
    let name = ["NO_PROXY", "no_proxy"].first { environment($0) != nil } ?? "NO_PROXY"
    setenv(name, (environment(name).map { $0 + "," } ?? "") + server, 1)
  }
}
