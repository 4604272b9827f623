// Only an API server knows the schemas of its release, so a real one shows the archived objects.
//
// It would call the cluster's webhooks at their old addresses. So it and kubectl run in a network
// namespace that has nothing but loopback, which one thread of this process has entered. Its files
// are in memory, and it dies with that thread: nothing is left even after kill -9.

package import Basics
import CLinux
import Datastore
import Glibc
package import Kubernetes
import Membership
import NIOCore
import NIOPosix
import Platform
import Rules
import Transport
package import UndoFeature

/// A temporary API server that only reads.
package final class PastServer {
  private static let datastorePort: UInt16 = 2379
  private static let startLimit = Duration.seconds(120)
  private static let user = "read-only-history"

  private let programs: String
  private var files: [Int32] = []
  private var kubeconfig = ""

  private init(programs: String) { self.programs = programs }
  deinit { for file in files { close(file) } }

  /// Runs `body` with a server that has these objects, and no others.
  /// - Parameter programs: the directory with kube-apiserver and kubectl.
  package static func with<Value: Sendable>(
    _ objects: [ObjectChange], at revision: UInt64, programs: String, _ settings: StorageSettings,
    _ body: @escaping @Sendable (PastServer) throws -> Value
  ) async throws -> Value {
    let thread = NIOThreadPool(numberOfThreads: 1)
    thread.start()
    defer { thread.shutdownGracefully { _ in } }
    // A thread that it starts would be in the namespace, too. Resuming a task may start one, so the
    // result goes by way of an event loop that runs already.
    let loop = MultiThreadedEventLoopGroup.singleton.next()
    return try await thread.runIfActive(eventLoop: loop) {
      let socket = clinux_isolate(datastorePort)
      guard socket >= 0 else {
        throw Failure(
          "\(Failure.system("make", "a network namespace")). Run the command as root")
      }
      let past = try MemoryDatastore.store(of: objects, at: revision)
      let datastore = try MemoryDatastore.serve(past, on: socket, loop)
      let server = PastServer(programs: programs)
      let output = try server.file([])
      let child = try server.start(settings, output: output)
      defer { kill(child, SIGKILL) }
      try server.awaitReadiness(of: child, output: output)
      try datastore.eventLoop.submit { datastore.value.freeze(as: past) }.wait()
      return try body(server)
    }.get()
  }

  private func file(_ bytes: [UInt8]) throws -> Int32 {
    let descriptor = clinux_memory_file("past")
    if descriptor >= 0 { files.append(descriptor) }
    guard descriptor >= 0, fchmod(descriptor, 0o600) == 0, FileSystem.write(bytes, to: descriptor)
    else { throw Failure.system("make", "a file in memory") }
    return descriptor
  }

  private func path(of text: String) throws -> String {
    "/proc/\(getpid())/fd/\(try file(Array(text.utf8)))"
  }

  private func start(_ settings: StorageSettings, output: Int32) throws -> Int32 {
    let ca = try KubernetesCA.generate()
    let serving = try ca.issueServer(addresses: [])
    let key = try path(of: serving.privateKeyPEM)
    let certificate = try path(of: serving.certificatePEM)
    let token = hex(Random.bytes(16))
    kubeconfig = try path(
      of: """
        {"apiVersion": "v1", "kind": "Config", "current-context": "past",
         "clusters": [{"name": "past", "cluster": {"server": "https://127.0.0.1:6443",
           "certificate-authority": "\(try path(of: ca.certificatePEM))"}}],
         "users": [{"name": "past", "user": {"token": "\(token)"}}],
         "contexts": [{"name": "past", "context": {"cluster": "past", "user": "past"}}]}
        """)
    let policy =
      #"{"apiVersion": "abac.authorization.kubernetes.io/v1beta1", "kind": "Policy", "spec": {"#
      + #""user": "\#(Self.user)", "readonly": true, "namespace": "*", "resource": "*", "#
      + #""apiGroup": "*", "nonResourcePath": "*"}}"#
    var flags = [
      "--etcd-servers=http://127.0.0.1:\(Self.datastorePort)", "--etcd-compaction-interval=0",
      "--watch-cache=false", "--endpoint-reconciler-type=none", "--bind-address=127.0.0.1",
      "--advertise-address=127.0.0.1", "--enable-priority-and-fairness=false",
      "--disable-admission-plugins=MutatingAdmissionWebhook,ValidatingAdmissionWebhook",
      "--tls-cert-file=\(certificate)", "--tls-private-key-file=\(key)",
      "--service-account-issuer=past", "--service-account-key-file=\(certificate)",
      "--service-account-signing-key-file=\(key)", "--anonymous-auth=false",
      "--token-auth-file=\(try path(of: "\(token),\(Self.user),1\n"))", "--authorization-mode=ABAC",
      "--authorization-policy-file=\(try path(of: policy))",
    ]
    if let configuration = settings.encryptionConfiguration {
      flags.append("--encryption-provider-config=\(try path(of: configuration))")
    }
    guard let setpriv = LocalMachine.find("setpriv") else {
      throw Failure("the program setpriv is missing. Install the package util-linux")
    }
    let command = [setpriv, "--pdeathsig", "KILL", "\(programs)/kube-apiserver"]

    // It lives for seconds, and half of its start would be garbage collection.
    let variables = ["GOGC": "400"]
    return try ChildProcess.spawn(
      command + flags + settings.arguments, output: output, variables: variables)
  }

  private func awaitReadiness(of child: Int32, output: Int32) throws {
    let deadline = Deadline(after: Self.startLimit)
    while clinux_child_ended(child) == 0, !deadline.hasPassed {
      // The table of this thread's namespace. 6443 is 192B, and 0A means that it listens.
      let sockets = ProcFiles.text("/proc/thread-self/net/tcp") ?? ""
      if sockets.firstRange(of: ":192B 00000000:0000 0A") != nil,
        try capture(["get", "--raw", "/readyz"]).isSuccess
      {
        return
      }
      usleep(50_000)
    }
    throw Failure(
      "the API server for the past does not get ready. Its last words:\n"
        + ChildProcess.lastLines(of: output).joined(separator: "\n"))
  }

  // MARK: kubectl

  private var variables: [String: String] {
    // Its cache of kinds would mix the past with the present.
    ["KUBECONFIG": kubeconfig, "KUBECACHEDIR": "/dev/null"]
  }

  /// Runs kubectl on this process's terminal, and returns its exit code.
  package func kubectl(_ words: [String]) throws -> Int32 {
    let environment = ChildProcess.environment(setting: variables)
    guard
      let child = ChildProcess.start(
        "\(programs)/kubectl", ["kubectl"] + words, environment: environment)
    else { throw Failure.system("run", "\(programs)/kubectl") }
    return ChildProcess.exitCode(of: ChildProcess.wait(for: child))
  }

  private func capture(_ words: [String]) throws -> (isSuccess: Bool, output: [UInt8]) {
    let output = clinux_memory_file("output")
    guard output >= 0 else { throw Failure.system("keep the output of", "kubectl") }
    defer { close(output) }

    let command = ["\(programs)/kubectl", "--request-timeout=60s"] + words
    let status = ChildProcess.wait(
      for: try ChildProcess.spawn(command, output: output, variables: variables))
    lseek(output, 0, SEEK_SET)
    return (status == 0, FileSystem.read(output) ?? [])
  }

  /// Returns all objects of a built-in resource, or only one of them.
  package func list(_ resource: String, only key: ObjectKey? = nil) throws -> [JSONValue] {
    let scope = key.map { ["--namespace=\($0.parts.namespace)", "--", $0.parts.name] }
    let (isSuccess, output) = try capture(
      ["get", resource, "--output=json", "--show-managed-fields"] + (scope ?? ["--all-namespaces"]))
    // Warnings come before the list.
    let lines = output.split(separator: UInt8(ascii: "\n"))
    let start = lines.first { $0.elementsEqual("{".utf8) }?.startIndex
    guard isSuccess, let start else {
      let words = String(decoding: lines.last?.prefix(300) ?? [], as: UTF8.self)
      throw Failure("the archived \(resource) cannot be read: \(words)")
    }
    let answer = try JSONText(output[start...]).decode(JSONValue.self)
    return key == nil ? answer["items"].elements : [answer]
  }
}
