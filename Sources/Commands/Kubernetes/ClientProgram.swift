import ArgumentParser
import Glibc
import Kubernetes
import NodeKit
import Platform

/// The command line of a program that muster only starts, like kubectl.
struct ClientProgram {
  let directory: DataDirectory
  /// The values of the options that are muster's own.
  private(set) var options: [String: String] = [:]
  /// All other arguments.
  private(set) var words: [String] = []

  /// Everything after `--` is passed on.
  /// - Parameters:
  ///   - own: muster's options beside `--data-dir`.
  ///   - needsRoot: whether it fails for a user who cannot read the data directory.
  init(_ arguments: [String], taking own: [String] = [], needsRoot: Bool = true) throws {
    var rest = arguments[...]
    while let word = rest.popFirst() {
      if word == "--" {
        words += [word] + rest
        break
      }
      let name = String(word.prefix { $0 != "=" })
      guard name == "--data-dir" || own.contains(name) else {
        words.append(word)
        continue
      }
      guard let value = word == name ? rest.popFirst() : String(word.dropFirst(name.count + 1))
      else { throw ValidationError("Missing value for '\(name)'") }
      options[name] = value
    }
    directory = DataDirectory(options["--data-dir"] ?? LocalAgent.defaultPath)
    if needsRoot { try directory.requireReadable() }
  }

  /// Returns the program beside the components that muster runs, or else the one in PATH.
  func find(_ name: String) -> String? {
    var own = directory.managedPrograms
    do { own = try directory.programDirectory } catch { Terminal.note("warning: \(error)") }
    return Self.find(name, preferring: own)
  }

  /// Returns the program in a directory, or else the one in PATH.
  static func find(_ name: String, preferring directory: String?) -> String? {
    let path = (environment("PATH") ?? "/usr/bin:/bin").split(separator: ":").map(String.init)
    return ([directory].compactMap(\.self) + path).map { "\($0)/\(name)" }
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
