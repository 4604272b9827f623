import ArgumentParser
import Basics
import Glibc
import Membership
import NodeKit
import Platform

struct Join: AsyncParsableCommand, TakesAgentOptions {
  static let configuration = CommandConfiguration(
    commandName: "join",
    abstract: "Join this node to the cluster that printed the connection string.",
    discussion: """
      Take the string from muster add-node on a node of that cluster. It may be pasted with \
      quotes, line breaks or https://, or as the whole line.

      Examples:

        muster join 10.0.0.1:25000/TOKEN/CHECK
        muster join 10.0.0.1:25000/TOKEN/CHECK --worker
        muster join 10.0.0.1:25000/TOKEN/CHECK --replace n3
        muster join 10.0.0.1 --token-file /root/token --wait 15m --label disk=ssd

      A new machine starts its agent, and fetches the cluster's binaries. The log of this node's \
      own single-node cluster is archived. If a join is interrupted after the cluster admitted \
      this node, the agent finishes it; the same command attaches to it. After a join, that \
      command changes nothing, also with a new string of the same cluster.

      Before the token is spent, a server and all servers that are in contact must reach one \
      another both ways, and a worker must reach one of them (else exit code 5). A check without \
      an answer is repeated for --wait and --timeout together (then exit code 7). The new member \
      waits up to 10 s for the votes to move, and then for the network checks.
      """)

  static let definitions = OptionDefinition.all.filter {
    ["listen", "label", "taint"].contains($0.name)
  }

  @OptionGroup var agent: LocalAgent
  @Argument(
    help: ArgumentHelp(
      "HOST:PORT/TOKEN/CHECK, or - to read it from standard input, where no other user sees it.",
      valueName: "connection"))
  var connection: [String] = []
  @Flag(help: "Join as a worker, which runs no control plane.")
  var worker = false
  @Flag(help: "Join as an arbiter, which votes and runs no Kubernetes.")
  var arbiter = false
  @Flag(help: "Join as a server. That is the default, and MicroK8s's name for it.")
  var controlplane = false
  /// MicroK8s's. muster has no such guard.
  @Flag(help: .private) var disableLowMemoryGuard = false
  @Option(
    help: ArgumentHelp(
      "Replace that member, which has left or is unreachable, by this rebuilt machine.",
      valueName: "node"), completion: .nodes)
  var replace: String?
  @Option(help: ArgumentHelp("Join under another name than this node has now.", valueName: "name"))
  var name: String?
  @Option(
    help: ArgumentHelp(
      "On a new machine, the address that others use (default: the default route's).",
      valueName: "addr"))
  var address: String?
  @OptionGroup var marks: AgentFlags<Self>
  @Option(
    file: "Join with the secret of muster init --token-file. The connection is then only HOST.")
  var tokenFile: String?
  @Option(
    help: ArgumentHelp("How long to wait for a server that is not up yet.", valueName: "duration"),
    transform: { try DurationText.parse($0) })
  var wait: Duration?
  @Flag(help: "Accept HOST:PORT/TOKEN without CHECK. The server then proves that it knows TOKEN.")
  var skipVerify = false
  @Flag(help: "Only check whether it would be admitted.")
  var dryRun = false
  @Flag(
    help: """
      Join although this node's datastore has objects or clients. The objects stay in the archived \
      log, where no client finds them.
      """)
  var force = false
  @Flag(help: "End a join that is under way or timed out, unless the cluster admitted the node.")
  var cancel = false
  @Option(duration: TimeoutOption.help)
  var timeout: Duration = .seconds(60)

  func validate() throws {
    if connection.isEmpty, !cancel {
      throw ValidationError("Missing expected argument '<connection>'")
    }
  }

  func run() async throws {
    let text = connection == ["-"] ? try Self.read() : connection.joined(separator: " ")
    let deadline = Deadline(after: wait ?? .zero)
    let string = cancel ? "" : try await awaitServer(text, until: deadline).text
    var body = LocalJoin(
      connection: string, worker: worker || JoinString.isForWorker(text), dryRun: dryRun,
      replaces: replace, name: name, cancel: cancel, force: force,
      timeoutSeconds: Double(timeout.wholeSeconds))
    if controlplane, body.worker {
      throw ValidationError("--controlplane and --worker exclude one another")
    }
    if arbiter {
      guard !body.worker else {
        throw ValidationError("--arbiter and --worker exclude one another")
      }
      body.arbiter = true
    }
    try await Terminal.waiting(for: "this node's agent to start") {
      if !cancel { try await prepareNode() }
      try await agent.awaitStart()
    }
    let waitLeft = deadline.remaining.wholeSeconds
    body.waitSeconds = waitLeft > 0 ? Double(waitLeft) : nil
    let limit = timeout + .seconds(waitLeft)
    // The line of success comes after all progress, and only a warning follows it.
    var success: String?
    defer { if let success { Terminal.out(success) } }
    try await ProgressStream.follow(
      API.join(body), of: agent.client, timeout: limit,
      lost: "the agent ended while the node was joining. It goes on by itself when it runs again "
        + "(see muster status) if the cluster admitted this node; the same join attaches to it",
      interrupted: dryRun
        ? "nothing was changed"
        : "the agent goes on joining for up to \(limit.wholeSeconds) s. "
          + "The same join attaches "
          + "to it, muster join --cancel ends it, and muster status tells what this node is",
      output: { if $0.hasPrefix(LocalJoin.successLine) { success = $0 } else { Terminal.out($0) } })
    guard !dryRun, !cancel, !arbiter, let warning = await warningAboutPods() else { return }
    if let line = success.take() { Terminal.out(line) }
    Terminal.note("warning: \(warning)")
  }

  private func awaitServer(_ text: String, until deadline: Deadline) async throws -> JoinString {
    let parts = text.split(separator: "/").map(String.init)
    let lacksCheck = skipVerify && tokenFile == nil && parts.count == 2
    guard lacksCheck || tokenFile != nil || wait != nil || marks.given != AgentOptions() else {
      return try JoinString(parsing: text)
    }
    try agent.directory.requireReadable()
    let node = try NodeFile.load(agent.directory)
    // A mistake shows before the wait.
    let options = InitialOptions(marks.given, in: agent.directory, node: node)
    try marks.given.marks.validate()
    if node?.joinedBy != nil { try options.requireSameMarks() }
    if let tokenFile {
      return try await SharedToken(file: tokenFile).connection(to: text, for: node, until: deadline)
    }
    if lacksCheck {
      return try await SharedToken(chosen: parts[1])
        .connection(to: parts[0], for: node, until: deadline)
    }
    let string = try JoinString(parsing: text)
    if wait != nil, node?.joinedBy != string.digest {
      _ = try await ServerWait.answer(API.live, of: string.address, until: deadline)
    }
    return string
  }

  /// The node has joined, so nothing here changes the exit code.
  private func warningAboutPods() async -> String? {
    do {
      let why = try await ProbeWait(agent: agent, limit: timeout).obstacle()
      return why.map { "the node has joined, but \($0)" }
    } catch {
      return "it is not known whether pods work here: \(error)"
    }
  }

  /// Starts the agent of a machine that has only the package, with the given name and address.
  private func prepareNode() async throws {
    let directory = agent.directory
    if directory.isFresh, directory.hasService, geteuid() != 0 {
      throw Failure("run it as root: repeat the command with sudo before it")
    }
    var flags = marks.given
    flags.address = address
    // An existing node gets its new name from the join itself.
    if directory.isFresh { flags.name = name }
    var optionsFile: [UInt8]?
    if flags != AgentOptions() {
      try directory.requireReadable()
      let node = try NodeFile.load(directory)
      optionsFile = try InitialOptions(flags, in: directory, node: node).checkedFile()
    }
    if dryRun, directory.isFresh, directory.hasService {
      throw Failure("muster join --dry-run needs the agent: systemctl enable --now muster")
    }
    let isNew = !directory.exists(directory.nodeFile)
    guard !dryRun, isNew || optionsFile != nil else { return }
    if let optionsFile {
      try directory.prepare()
      try directory.write(optionsFile, to: directory.configFile)
    }
    if directory.isFresh || optionsFile != nil || !directory.exists(directory.lock) {
      guard try await AgentUnit(directory).start(anew: optionsFile != nil) || isNew else {
        throw Failure(
          "\(directory.configFile) has the options. Restart the agent, and repeat the command",
          .refused)
      }
    }
  }

  /// Reads lines until they contain a complete string, which may span several lines. On a terminal,
  /// a line that cannot begin one is an error at once.
  private static func read() throws -> String {
    var text = ""
    var room = inputLimit
    while let line = try nextLine(within: &room) {
      text += line + "\n"
      if (try? JoinString(parsing: text)) != nil { break }
      if isatty(STDIN_FILENO) == 1 {
        guard text.contains("/") else { break }
        Terminal.note("the string is not complete yet: paste the rest, or end with Ctrl-C")
      }
    }
    guard !text.isEmpty else {
      throw Failure("standard input has no connection string", .usage)
    }
    return text
  }

  /// A string with the whole output of `add-node` around it is far shorter.
  private static let inputLimit = 4096

  /// Returns the next line of standard input; nil at its end.
  /// - Parameter room: how many bytes may still be read.
  private static func nextLine(within room: inout Int) throws -> String? {
    var line: [UInt8] = []
    while let byte = UInt8(exactly: getchar()) {
      room -= 1
      guard room >= 0 else {
        throw Failure(
          "standard input has no connection string in its first \(inputLimit) bytes", .usage)
      }
      if byte == UInt8(ascii: "\n") {
        return String(
          decoding: line.dropLast(line.last == UInt8(ascii: "\r") ? 1 : 0), as: UTF8.self)
      }
      line.append(byte)
    }
    return line.isEmpty ? nil : String(decoding: line, as: UTF8.self)
  }
}

extension Join: WaitsSilently {
  var waitsSilently: Bool { connection == ["-"] }
}
