import Basics
import Platform
import Rules

/// A container's `preStop` hook, run without the kubelet.
struct PreStopHook {
  /// The kubelet notes the hook and the named ports in these, and containerd passes them to runc.
  static let annotation = "io.kubernetes.container.preStopHandler"
  static let portsAnnotation = "io.kubernetes.container.ports"

  private let handler: JSONValue
  private let ports: JSONValue

  /// Returns nil if the container has none.
  init?(_ annotations: [String: String]) throws {
    guard let text = annotations[Self.annotation] else { return nil }
    handler = try JSON.decode(JSONValue.self, Array(text.utf8))
    ports = try JSON.decode(JSONValue.self, Array((annotations[Self.portsAnnotation] ?? "[]").utf8))
  }

  /// - Parameter exec: the words that run a command in the container.
  func run(exec: [String], pid: Int32, within limit: Duration) async throws {
    var options = ProgramOptions(limit: limit)
    options.logSize = 200
    if case .number(let seconds) = handler["sleep"]["seconds"] {
      try await Task.sleep(for: min(.seconds(seconds), limit))
    } else if handler["exec"] != .null {
      try await LocalMachine.run(exec + handler["exec"]["command"].elements.map(\.text), options)
    } else if handler["httpGet"] != .null {
      let inside = ["nsenter", "--target", "\(pid)", "--net"]
      let devices = try await LocalMachine.run(
        inside + ["ip", "-json", "address", "show", "scope", "global"])
      let addresses = try JSON.decode(JSONValue.self, Array(devices.utf8)).elements.flatMap(
        \.["addr_info"].elements
      ).map(\.["local"].text)
      // A header may have a secret.
      let headers = handler["httpGet"]["httpHeaders"].elements.map {
        "\($0["name"].text): \($0["value"].text)\n"
      }
      options.input = Array(headers.joined().utf8)
      let curl = [
        "curl", "--silent", "--show-error", "--insecure", "--globoff", "--output", "/dev/null",
        "--header", "@-",
      ]
      try await LocalMachine.run(
        inside + curl + ["--url", url(at: addresses.first { !$0.isEmpty } ?? "127.0.0.1")], options)
    }
  }

  func url(at address: String) throws -> String {
    let request = handler["httpGet"]
    let named = ports.elements.first { $0["name"] == request["port"] }?["containerPort"]
    guard case .number(let port) = named ?? request["port"] else {
      throw Failure("the container has no such port")
    }
    let host = request["host"] == .null ? address : request["host"].text
    let scheme = request["scheme"] == "HTTPS" ? "https" : "http"
    let server = host.contains(":") ? "[\(host)]" : host
    return "\(scheme)://\(server):\(port)/\(request["path"].text.trimmingPrefix("/"))"
  }
}
