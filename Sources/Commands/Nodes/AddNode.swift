import ArgumentParser
import Basics
import Membership
import NodeKit

struct AddNode: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "add-node",
    abstract: "Create a join token and print the command to type on the node that joins.",
    discussion: """
      One join token holds two secrets: the first admits a server or a worker, the \
      second, in the line with --worker, a worker only. --uses counts both together. Secrets are \
      shown here and never again: the cluster stores only their SHA-256.

      The string is HOST:PORT/TOKEN/CHECK. CHECK is the beginning of the SHA-256 of the server's \
      certificate, and a joining node sends its token only to a server with that certificate.

      Unlike in MicroK8s, --token-ttl does not change how many nodes it admits. If --token is not \
      in hex digits, the string has digits derived from it. While that join token is open, the \
      same command prints it again.

      Examples:

        muster add-node
        muster add-node --uses 2 --token-ttl 10m
        muster add-node --worker --uses 0 --format short
      """)

  enum Format: String, ExpressibleByArgument, CaseIterable {
    case pretty, short, token
    case tokenCheck = "token-check"
    case json, yaml
  }

  @OptionGroup var agent: LocalAgent
  @OptionGroup var timeout: TimeoutOption
  @Option(
    name: [.customLong("token-ttl"), .customShort("l")], parsing: .unconditional,
    help: ArgumentHelp(
      "How long it is valid, like 90s, 5m or 1h30m; -1 for ten years. (default: 1h)",
      valueName: "duration"),
    transform: { $0 == "-1" ? InvitationRequest.longestLifetime : try DurationText.parse($0) })
  var lifetime: Duration?
  @Option(help: ArgumentHelp("How many nodes it admits; 0 for any number.", valueName: "n"))
  var uses: UInt32 = 1
  @Flag(help: "Admit a worker only.")
  var worker = false
  @Flag(help: "Admit a server only.")
  var controlPlane = false
  @Option(
    name: [.long, .customShort("t")],
    help: ArgumentHelp(
      "Use this secret instead of a random one: 32 characters.", valueName: "token"),
    transform: { try JoinString.token(chosen: $0) })
  var token: String?
  @Option(file: "Use the secret in this file, 32 hex digits, which ps then does not show.")
  var tokenFile: String?
  @Option(name: formatNames(), help: "How to print it.")
  var format = Format.pretty

  func validate() throws {
    if worker, controlPlane {
      throw ValidationError("--worker and --control-plane exclude each other")
    }
    if token != nil, tokenFile != nil {
      throw ValidationError("--token and --token-file exclude each other")
    }
  }

  func run() async throws {
    let secret = try tokenFile.map { try SharedToken(file: $0).secret } ?? token
    let request = InvitationRequest(
      command: CommandID.generate().description, uses: uses,
      ttlSeconds: lifetime?.wholeSeconds ?? 3600,
      role: worker ? "worker" : controlPlane ? "control-plane" : nil, token: secret)
    let invitation = try await agent.client.append(API.invite(request), timeout: timeout.duration)
    let text = InvitationText(invitation)
    switch format {
    case .pretty: Terminal.out(text.pretty)
    case .short: Terminal.out(text.short)
    case .token: Terminal.out(text.token + "\n")
    case .tokenCheck: Terminal.out("\(text.token)/\(invitation.check)\n")
    case .json: Terminal.out(text.json)
    case .yaml: Terminal.out(text.yaml)
    }
    if invitation.isUnchanged == true {
      Terminal.noteUnchanged("the join token \(invitation.id) is open")
    }
  }
}
