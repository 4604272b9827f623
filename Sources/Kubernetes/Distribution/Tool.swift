import Glibc
package import Membership
import NodeKit
import Platform
package import Projections

/// Helm, restic or lego: a program that is fetched only once it is needed.
package struct Tool: Hashable, Sendable {
  package static let pins: [Pin] = [.helm, .restic, .lego]

  package let pin: Pin
  package let version: String

  package init(_ pin: Pin, version: String?) {
    self.pin = pin
    self.version = version.flatMap(Pin.number) ?? pin.versions[0]
  }

  /// Returns the chosen version, or else those that this muster and its earlier releases take.
  package static func versions(of pin: Pin, chosen: String?) -> [Tool] {
    (chosen.map { [$0] } ?? pin.versions).map { Tool(pin, version: $0) }
  }

  /// Returns nil unless that is the `name` of a tool for this processor.
  package init?(named name: String) {
    let parts = name.split(separator: "-").map(String.init)
    guard parts.count == 3, let pin = Pin(rawValue: parts[0]), Self.pins.contains(pin) else {
      return nil
    }
    self.init(pin, version: parts[1])
    guard self.name == name else { return nil }
  }

  /// By which nodes ask each other for it.
  package var name: String { "\(pin.rawValue)-\(version)-\(ProgramStore.architecture)" }

  var download: Download { Download.all(of: pin, version, for: ProgramStore.architecture)[0] }
}

extension ProgramStore {
  private var versionFile: String { directory.components + "/versions" }

  /// The settings `version.NAME` as this node last saw them, like `runc=1.4.5`.
  private var versions: [String] {
    get throws {
      (try PathReader.text(of: versionFile) ?? "").split(separator: "\n").map(String.init)
    }
  }

  /// Notes those settings, for the commands and jobs of this node.
  package func note(versions new: [String: String]) throws {
    let lines = new.map { "\($0)=\($1)" }.sorted()
    if try lines != versions {
      try directory.write(Array(lines.joined(separator: "\n").utf8), to: versionFile)
    }
  }

  /// Returns the version that a setting chooses; nil if there is none.
  package func chosenVersion(of name: String) throws -> String? {
    try versions.first { $0.hasPrefix(name + "=") }.map { String($0.dropFirst(name.count + 1)) }
  }

  /// Returns the versions of a tool that the cluster accepts, the best first.
  package func tools(_ pin: Pin) throws -> [Tool] {
    Tool.versions(of: pin, chosen: try chosenVersion(of: pin.rawValue))
  }

  /// Returns the path of the first of them that this node has; nil if it has none.
  package func path(ofAny tools: [Tool]) -> String? {
    tools.map { path(of: $0) }.first { directory.exists($0) }
  }

  /// Returns where a tool is, once it has been fetched.
  package func path(of tool: Tool) -> String {
    "\(directory.programs)/\(tool.pin == .helm ? "helm-\(tool.version)" : tool.name)"
  }

  /// Puts a fetched tool into the directory of a set, where `--from` that directory finds it.
  package func add(toolAt path: String, as pin: Pin, to set: ProgramSet) throws {
    let copy = "\(self.path(of: set))/\(pin.rawValue)"
    try directory.remove(copy)
    guard link(path, copy) == 0 else { throw Failure.system("store", copy) }
  }

  /// Returns a part of a tool for another node.
  package func chunk(ofTool name: String, at offset: Int64) throws -> [UInt8] {
    guard let tool = Tool(named: name), directory.exists(path(of: tool)) else {
      throw Failure("it lacks it")
    }
    return try ChunkedFile.chunk(of: path(of: tool), at: offset)
  }

  /// Gets a tool from a control-plane node, which has verified it.
  package func fetch(_ tool: Tool, from read: TarballStore.Reader) async throws {
    let lock = try lock()
    defer { close(lock) }
    let part = path(of: tool) + ".part"
    try directory.remove(part)
    try await ChunkedFile.receive(into: part, limit: Self.fileLimit, from: read)
    try install(part, as: path(of: tool))
  }
}
