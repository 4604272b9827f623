import Basics
import NodeKit
import Platform

/// The transient unit of systemd that ends the pods when the machine shuts down. It stops before
/// the components and the agent do.
package enum ShutdownUnit {
  /// The components' units name it. It must not name them: systemd keeps a unit that another one
  /// names, and then refuses a new one of that name.
  static let name = "muster-pods.service"

  /// Whether the machine shuts down. An operator may stop the unit at any other time.
  package static var isDue: Bool {
    get async throws {
      try await LocalMachine.attempt(["systemctl", "is-system-running"]).lines.contains("stopping")
    }
  }

  /// Starts the unit, and creates it if systemd has none.
  static func start(for directory: DataDirectory) async throws {
    guard try await LocalMachine.attempt(["systemctl", "start", name]).code != 0 else { return }
    let place = escaping(quoted(directory.path), ["$": "$$"])
    let properties = [
      "After=muster.service dbus.service remote-fs.target", "TimeoutStopSec=600",
      "ExecStop=\(quoted(ThisProgram.path)) stop --for-shutdown --data-dir \(place)",
    ]
    let words = [
      "systemd-run", "--quiet", "--collect", "--remain-after-exit", "--unit", name,
      "--description", "the pods of muster",
    ]
    try await LocalMachine.run(words + properties.map { "--property=\($0)" } + ["true"])
  }
}
