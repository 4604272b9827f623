import Basics
import Membership
import Platform

/// The transient unit of systemd in which a component runs.
struct ComponentUnit {

  private let component: Component
  private let name: String
  /// The name of its lines in the journal.
  private var identifier: String
  private var ownProperties: [String] = []
  /// Whether children outlive the process, and keep the name of its unit in use.
  private var hasLastingChildren = false

  init(_ component: Component) {
    self.component = component
    name = "muster-\(component.rawValue)"
    identifier = component.rawValue
    switch component {
    case .apiserver:
      // While the others start, it must answer its checks in time.
      ownProperties = ["CPUWeight=1000"]
    case .containerd:
      // Docker's containerd has the plain name in the journal.
      identifier = name
      // The shims of the pods outlive it.
      hasLastingChildren = true
      ownProperties = ["KillMode=process", "Delegate=yes", "EnvironmentFile=-/etc/environment"]
    default: break
    }
  }

  /// Starts the unit, and returns the id of its process; 0 if that has ended already.
  func start(_ command: [String]) async throws -> Int32 {
    // The last unit of this name may still be ending. Usually there is none, and this fails.
    _ = try? await LocalMachine.run(["systemctl", "stop", name])
    let unit = hasLastingChildren ? name + "-" + hex(Random.bytes(4)) : name
    let properties = [
      // At a shutdown, the components stop after the pods, and while the datastore still serves.
      "Before=\(ShutdownUnit.name)", "After=muster.service",
      "Type=exec", "SyslogIdentifier=\(identifier)",
      "TimeoutStopSec=10", "LimitNOFILE=524288", "TasksMax=infinity", "OOMScoreAdjust=-900",
    ]
    var words = [
      "systemd-run", "--quiet", "--collect", "--unit", unit,
      "--description", "\(component.rawValue), run by muster",
    ]
    words += (properties + ownProperties).map { "--property=\($0)" }
    words += command.map { escaping($0, ["$": "$$"]) }
    try await LocalMachine.run(words)
    let query = ["show", "--property=MainPID", "--value", unit]
    let lines = try await LocalMachine.run(["systemctl"] + query).split(separator: "\n")
    guard let pid = lines.compactMap({ Int32($0) }).last else {
      throw Failure("systemctl names no process of \(unit)")
    }
    return pid
  }

  var outputCommand: String {
    hasLastingChildren ? "journalctl -et \(identifier)" : "journalctl -eu \(name)"
  }

  /// Returns no lines if the journal is unreadable. They only illustrate a problem.
  func lastLines() async -> [String] {
    let journal = ["journalctl", "--quiet"]
    _ = try? await LocalMachine.run(journal + ["--sync"])
    let query = ["--output=cat", "--lines=5", "--identifier", identifier]
    // The problem is reported without them, too.
    let text = try? await LocalMachine.run(journal + query)
    return ChildProcess.lastLines(in: Array((text ?? "").utf8))
  }
}
