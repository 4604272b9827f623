import ArgumentParser
import Basics
import Glibc
import Kubernetes
import Membership
import NodeKit
import Platform
import Projections

struct Status: AsyncParsableCommand, ReportsFaultTolerance {
  static let configuration = CommandConfiguration(
    commandName: "status",
    abstract: "Show whether the cluster is highly available, and what it can lose.",
    discussion: """
      Answers even without a leader, and says how old the answer is. high-availability is yes if \
      there are at least three voters, and the cluster and its API would survive the loss of any \
      node now. Exits 0 whenever the agent answers. To restart node after node, run it with \
      --wait-available on each before the next one.

      Examples:

        muster status
        muster status --wait-available --timeout 2m
        muster status --at -15m
      """)

  enum Format: String, ExpressibleByArgument, CaseIterable {
    case pretty, wide, yaml, json, short
  }

  @OptionGroup var origin: HistoryOrigin
  @OptionGroup var moment: AtOption
  @Option(name: formatNames(), help: ArgumentHelp("How to print it.", valueName: "format"))
  var chosenFormat = Format.pretty
  @Flag(help: "The same as -o yaml, as in MicroK8s.")
  var yaml = false
  @Option(
    name: .shortAndLong,
    help: ArgumentHelp("Print only enabled or disabled, for this add-on.", valueName: "name"))
  var addon: String?
  @Flag(
    name: [.long, .customShort("w")],
    help: "Wait until a leader confirms the state, and kubectl works here.")
  var waitReady = false
  @Flag(help: "Wait until all voters and the datastore are well, so that a node may be restarted.")
  var waitAvailable = false
  @Option(
    name: [.long, .customShort("t")],
    help: ArgumentHelp(
      "How long to wait: --wait-ready (0, the default: for ever), --wait-available (5m; 0: for"
        + " ever), --consistent (10s).",
      valueName: "duration"),
    transform: { try DurationText.parse($0, allowingZero: true) })
  var timeout: Duration?
  @Flag(help: "Fail rather than answer without the leader's confirmation.")
  var consistent = false

  private var agent: LocalAgent { origin.agent }
  private var format: Format { yaml ? .yaml : chosenFormat }
  /// MicroK8s takes `all` for the whole status.
  private var oneAddOn: String? { addon == "all" ? nil : addon.map(AddOnOptions.standardName) }

  func validate() throws {
    if isHistorical, waitReady || waitAvailable || consistent || addon != nil {
      throw ValidationError(
        "--at and --file exclude --wait-ready, --wait-available, --consistent and --addon")
    }
  }

  private var isHistorical: Bool { moment.at != nil || origin.file != nil }

  func run() async throws {
    if isHistorical {
      let reader = try await origin.open()
      return Terminal.out(
        try await reader.status(
          moment.state(reader), at: moment.at, format: format.rawValue, on: Terminal.screen))
    }
    if waitAvailable { try await waitUntilAvailable() }
    do {
      let text = waitReady ? try await answerWhenReady() : try await answer(timeout: .seconds(30))
      if let oneAddOn {
        Terminal.out(try await isEnabled(oneAddOn) ? "enabled\n" : "disabled\n")
      } else {
        Terminal.out(text)
      }
      KubernetesCommand.noteIfStopped(agent.directory)
    } catch let error as NotRunning {
      Terminal.out(notRunning(error))
      throw ExitCode.failure
    }
  }

  private func isEnabled(_ name: String) async throws -> Bool {
    if AddOnOptions.alwaysOn.contains(name) { return true }
    return try await agent.client.status(timeout: .seconds(30)).addons?.contains(name) == true
  }

  /// Where the output is shown. YAML and JSON are the same everywhere.
  private var screen: Screen { format == .yaml || format == .json ? .pipe : Terminal.screen }

  private func answer(wait: Duration? = nil, timeout: Duration) async throws -> String {
    let limit = self.timeout.flatMap { $0 == .zero ? nil : $0 } ?? .seconds(10)
    var route = API.status.with(.wait, wait.map { UInt64(clamping: $0.wholeSeconds) })
    if consistent { route = route.with(.consistent).with(.timeout, limit) }
    // The answer names records that cannot be read.
    let isStopped = (try? agent.directory.arePodsStopped) == true
    return try await agent.client.statusText(
      route, format: format.rawValue, on: screen, isStopped: isStopped,
      timeout: timeout + (consistent ? limit : .zero))
  }

  /// Retries until an agent is ready to answer and kubectl works, or the time is over.
  private func answerWhenReady() async throws -> String {
    let end = timeout.flatMap { $0 == .zero ? nil : Deadline(after: $0) }
    // A script may have started the first agent a moment ago.
    var adviceTime: Deadline? = Deadline(after: .seconds(3))
    var lastReported = ""
    while true {
      if adviceTime?.hasPassed == true, agent.directory.isFresh {
        Terminal.note("waiting: \(NotRunning(directory: agent.directory))")
        adviceTime = nil
      }
      let left = end.map { max($0.remaining, .seconds(1)) } ?? .seconds(60)
      do {
        let wait = Duration.seconds(left.wholeSeconds)
        let obstacle = try await kubectlObstacle()
        let text = try await answer(wait: wait, timeout: wait + .seconds(10))
        guard let obstacle else { return text }
        if end?.hasPassed == true {
          throw Failure("timed out: \(obstacle). See: muster doctor", .timedOut)
        }
        if exchange(&lastReported, with: obstacle) != obstacle {
          Terminal.note("waiting: \(obstacle)")
        }
        try await Task.sleep(for: .milliseconds(400))
      } catch {
        let mayPass = error is NotRunning || (error as? APIError)?.exitCode == .timedOut
        guard mayPass, end?.hasPassed != true else {
          guard error is NotRunning, end != nil else { throw error }
          throw Failure("timed out: \(error)", .timedOut)
        }
      }
      try await Task.sleep(for: .milliseconds(100))
    }
  }

  /// Returns why kubectl does not work here yet; nil if it does, or if Kubernetes is not to run.
  private func kubectlObstacle() async throws -> String? {
    let answer: ComponentsAnswer
    do {
      answer = try await agent.client.call(API.components.with(.brief), timeout: .seconds(10))
    } catch let error as APIError where error.exitCode != .timedOut {
      return try await awaitsPrograms() ? "this node is fetching the binaries" : nil
    } catch let error as Failure where error.exitCode == .timedOut {
      return "the agent does not answer in time"
    }
    if answer.components.contains(where: { $0.state == .stopped }) { return nil }
    if answer.components.contains(where: { $0.name == Component.apiserver.rawValue }) {
      return answer.apiserverObstacle
    }
    do {
      let servers = try await agent.client.status(timeout: .seconds(10)).readyAPIServers
      return servers == [] ? "no API server is ready" : nil
    } catch  where error.exitStatus.mayPass {
      return "\(error)"
    }
  }

  /// Returns whether an agent that runs no Kubernetes is about to, as after a restore.
  private func awaitsPrograms() async throws -> Bool {
    guard let file = try NodeFile.load(agent.directory), file.role == .controlPlane,
      let id = file.nodeID
    else { return false }
    let cluster = try await agent.state()
    return cluster.setup[\.programs] != nil && cluster.node(id)?.record.isArbiter == false
  }

  /// Waits until nothing prevents the restart of another node.
  private func waitUntilAvailable() async throws {
    let limit = timeout ?? .seconds(300)
    let deadline = Deadline(after: limit)
    var lastReported = ""
    while let obstacle = try await availabilityObstacle() {
      if obstacle != lastReported { Terminal.note("waiting: \(obstacle)") }
      lastReported = obstacle
      guard limit == .zero || !deadline.hasPassed else {
        throw Failure(
          "timed out: \(obstacle). Restart no other node until that has ended (see: muster status)",
          .timedOut)
      }
      try await Task.sleep(for: .milliseconds(300))
    }
  }

  /// Returns what prevents it now; an agent that is not running or still starting does too.
  private func availabilityObstacle() async throws -> String? {
    do {
      let answer = try await agent.client.status(timeout: .seconds(10))
      if let obstacle = answer.restartObstacle { return obstacle }
      do {
        let components = try await agent.client.call(
          API.components.with(.brief), timeout: .seconds(10))
        return components.apiserverObstacle
      } catch let error as APIError where error.exitCode != .timedOut {
        // The agent runs no Kubernetes.
        return nil
      }
    } catch let error as NotRunning {
      return agent.directory.isFresh ? error.line : "muster is not running"
    } catch let error as APIError where error.exitCode.mayPass {
      return error.error
    } catch let error as Failure where error.exitCode == .timedOut {
      return "the agent does not answer in time"
    }
  }

  private func notRunning(_ error: NotRunning) -> String {
    switch format {
    case .pretty, .wide, .short:
      let text = "\(error)\n"
      let first = text.prefix { $0 != "\n" }
      return Terminal.coloured(String(first), .red, on: STDOUT_FILENO) + text[first.endIndex...]
    case .yaml: return "schemaVersion: 1\nmuster:\n  running: False\nrunning: false\n"
    case .json: return "{\n  \"running\" : false,\n  \"schemaVersion\" : 1\n}\n"
    }
  }
}
