import Raft

/// Plays the directives of one recorded file. It knows only the directives and arguments that occur
/// in the files, and throws for all others.
struct TracePlayer {
  typealias MakeLog = (Snapshot?, PeerID) throws -> any TraceLog

  /// Whether each log level hides the output. The core has no log messages for them to filter.
  private static let hidesOutput = ["none": true, "fatal": false, "info": false, "debug": false]
  private static let transitions: [String: ConfigurationChange.Transition] = [
    "auto": .automatic, "implicit": .jointImplicit, "explicit": .jointExplicit,
  ]

  private(set) var cluster = TraceCluster()
  private let makeLog: MakeLog
  private var changes = ChangeDirectives()
  private var isMuted = false

  init(makeLog: @escaping MakeLog) { self.makeLog = makeLog }

  /// Returns the output of a directive, which may be empty.
  mutating func play(_ directive: Directive, input: [String]) throws -> String {
    let command = directive.command
    if ["simple", "enter-joint", "leave-joint"].contains(command) {
      return changes.run(directive, input)
    }
    var arguments = ArgumentReader(directive)
    let lines: [String]
    if let (id, request) = try Self.request(command, &arguments, input) {
      // A request prints only its rejection, which no log level hides.
      lines = cluster.publish(try cluster.node(id).step(request))
    } else {
      let mutesOnce =
        command == "stabilize" ? try arguments.option("log-level") { Self.hidesOutput[$0] } : nil
      let output = try query(command, &arguments) ?? act(command, &arguments)
      lines = mutesOnce ?? isMuted ? [] : output
    }
    try arguments.requireAllRead()
    return lines.joined(separator: "\n")
  }

  /// Reads a directive that is one input of one core; nil for other directives.
  private static func request(
    _ command: String, _ arguments: inout ArgumentReader, _ input: [String]
  ) throws -> (PeerID, Input)? {
    switch command {
    case "campaign": return try (arguments.number(), .campaign)
    case "forget-leader": return try (arguments.number(), .forgetLeader)
    case "report-unreachable": return try (arguments.number(), .unreachable(arguments.number()))
    case "transfer-leadership":
      return try (arguments.number("from"), .transferLeader(to: arguments.number("to")))
    case "propose":
      return try (arguments.number(), .propose([arguments.next { Entry(payload: Array($0.utf8)) }]))
    case "propose-conf-change":
      let change = ConfigurationChange(
        transition: try arguments.option("transition") { transitions[$0] } ?? .automatic,
        steps: try ChangeDirectives.steps(input))
      let payload = try arguments.flag("v1") ? Renderer.singleChange : []
      let entry = Entry(kind: .change, change: change, payload: payload)
      return try (arguments.number(), .propose([entry]))
    default: return nil
    }
  }

  /// Answers a directive that changes nothing; nil for other directives.
  private func query(_ command: String, _ arguments: inout ArgumentReader) throws -> [String]? {
    switch command {
    case "committed": try [QuorumQuestion(&arguments).committed(&arguments)]
    case "vote": try [QuorumQuestion(&arguments).vote(&arguments)]
    case "raft-state": cluster.nodes.map { Renderer.summary($0.machine) }
    case "raft-log": try Renderer.log(cluster.node(arguments.number()).log)
    case "status": try cluster.node(arguments.number()).machine.progress.map(Renderer.progress)
    default: nil
    }
  }

  /// Plays a directive that stands for the host, the network or the clock.
  private mutating func act(_ command: String, _ arguments: inout ArgumentReader) throws -> [String]
  {
    switch command {
    case "stabilize": return try cluster.runUntilIdle(arguments.numbers())
    case "process-ready": return try cluster.performOnce(.effects, on: arguments.numbers())
    case "process-append-thread": return try cluster.performOnce(.writes, on: arguments.numbers())
    case "process-apply-thread":
      return try cluster.performOnce(.applications, on: arguments.numbers())
    case "deliver-msgs":
      return try cluster.flush(
        to: arguments.numbers(), droppingFor: arguments.list("drop") { PeerID($0) },
        kind: arguments.option("type") { $0 })
    case "send-snapshot":
      let node = try cluster.node(arguments.number())
      guard let snapshot = node.log.snapshot() else { throw TraceError("the node has no snapshot") }
      let message = try Message(
        from: node.machine.id, to: arguments.number(), term: node.machine.term, .snapshot(snapshot))
      return cluster.publish([.sent(message)])
    case "compact":
      let (log, index) = try (cluster.node(arguments.number()).log, arguments.number())
      guard log.compact(to: index) else { throw TraceError("the log lacks entry \(index)") }
      return Renderer.log(log)
    case "add-nodes":
      let template = try NodeTemplate(&arguments)
      for _ in 0..<(try arguments.number()) { try cluster.add(template, makeLog: makeLog) }
    case "tick-election":
      try cluster.node(arguments.number()).tick(times: NodeTemplate.electionTicks)
    case "tick-heartbeat":
      try cluster.node(arguments.number()).tick(times: NodeTemplate.heartbeatTicks)
    case "set-randomized-election-timeout":
      let node = try cluster.node(arguments.number())
      node.machine.setCampaignWait(try arguments.number("timeout"))
    case "log-level": isMuted = try arguments.next { Self.hidesOutput[$0] }
    default: throw TraceError("the player does not know \(command)")
    }
    return []
  }
}
