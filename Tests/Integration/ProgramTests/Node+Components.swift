// Nodes on which muster runs Kubernetes.

import Foundation
import Testing

/// The fields of `kubernetes status -o json` that tests read.
struct ComponentStatus: Decodable {
  struct Row: Decodable {
    var name: String
    var state: String
    var pid: Int32?
  }
  var version: String?
  var components: [Row]

  var pids: [String: Int32] { components.reduce(into: [:]) { $0[$1.name] = $1.pid } }
}

extension Sandbox {
  static let componentFixtures =
    URL(fileURLWithPath: #filePath).deletingLastPathComponent().deletingLastPathComponent()
    .deletingLastPathComponent().deletingLastPathComponent().path + "/Fixtures/components"

  /// Returns a directory with stand-ins for the components of that release.
  func standIns(_ release: String) throws -> String {
    let path = directory.path + "/" + release
    guard !FileManager.default.fileExists(atPath: path) else { return path }
    try FileManager.default.createDirectory(atPath: path, withIntermediateDirectories: true)
    try release.write(toFile: path + "/version", atomically: true, encoding: .utf8)
    for name in ["kube-apiserver", "kube-controller-manager", "kube-scheduler", "kubelet"] {
      try FileManager.default.createSymbolicLink(
        atPath: "\(path)/\(name)", withDestinationPath: Self.componentFixtures + "/stand-in")
    }
    return path
  }

  /// Starts a node that runs stand-ins.
  func startNode(_ name: String, running release: String) async throws -> Node {
    let node = addNode(name)
    node.flags = ["--kubernetes", try standIns(release)]
    try node.setFlags("--container-runtime-endpoint=unix:///dev/null", of: "kubelet")
    try await node.start()
    return node
  }
}

extension Node {
  func setFlags(_ text: String, of component: String) throws {
    for path in [data, data + "/args"] { mkdir(path, 0o700) }
    try text.write(toFile: "\(data)/args/\(component)", atomically: true, encoding: .utf8)
  }

  func components() async throws -> ComponentStatus {
    let text = try await succeed("kubernetes", "status", "-o", "json")
    return try JSONDecoder().decode(ComponentStatus.self, from: Data(text.utf8))
  }

  /// Waits until all components are ready, and returns their processes.
  @discardableResult
  func readyComponents() async throws -> [String: Int32] {
    try await eventually("Kubernetes runs on \(name)", within: .seconds(120)) {
      try await run("kubernetes", "start").code == 0
    }
    return try await components().pids
  }

  /// Waits until the output of a command has that text.
  func waitUntil(_ command: String..., says text: String) async throws {
    try await eventually("\(command) on \(name) says: \(text)", within: .seconds(90)) {
      try await run(command).out.contains(text)
    }
  }

  /// The processes that this node's agents started as components.
  var componentProcesses: [Int32] {
    guard FileManager.default.fileExists(atPath: data + "/components") else { return [] }
    let all = (try? FileManager.default.contentsOfDirectory(atPath: "/proc")) ?? []
    return all.compactMap { Int32($0) }.filter { pid in
      Self.words("environ", of: pid).contains {
        $0.hasPrefix("STARTED_BY_MUSTER=") && $0.hasSuffix(" " + data)
      }
    }
  }

  func killComponents() {
    for pid in componentProcesses { _ = Foundation.kill(pid, SIGKILL) }
  }

  /// Returns the `cmdline` or `environ` of a process.
  static func words(_ file: String, of pid: Int32) -> [String] {
    guard let handle = FileHandle(forReadingAtPath: "/proc/\(pid)/\(file)") else { return [] }
    defer { try? handle.close() }
    let bytes = (try? handle.readToEnd()) ?? Data()
    return bytes.split(separator: 0).map { String(decoding: $0, as: UTF8.self) }
  }
}
