import ArgumentParser
import Basics
import Membership
import NodeKit
import Platform
import Projections
import Replay

extension KubernetesUser.Role: ExpressibleByArgument {}

struct UserCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "user", abstract: "Give people kubeconfigs that end and can be revoked.",
    subcommands: [AddUser.self, ListUsers.self, RevokeUser.self], defaultSubcommand: ListUsers.self)

  struct AddUser: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
      commandName: "add", abstract: "Print a kubeconfig for a person.",
      discussion: """
        It has a key, and is printed only once. view may read all but Secrets. edit may change \
        workloads and read Secrets. admin may also give rights to others.

        Without --namespace, a role holds everywhere, and edit is as strong as admin: its pods can \
        take over the nodes.

        To renew a kubeconfig, repeat the command. The earlier one works until its own end, and \
        muster user revoke ends both. Rights in a namespace end with that namespace.

        Examples:

          muster user add backup-job --role view --ttl 90d > backup-job.conf
          muster user add ann --role edit --namespace shop > ann.conf
        """)

    @OptionGroup var agent: LocalAgent
    @Argument(help: "A name for the audit log.")
    var name: String
    @Option(help: "What the user may do.")
    var role: KubernetesUser.Role

    @Option(
      name: .shortAndLong,
      help: "Give the role only in this namespace. Repeat it, or use commas, for several.")
    var namespace: [String] = []
    @Option(help: ArgumentHelp("How long the kubeconfig works.", valueName: "duration"))
    var ttl = "90d"
    @Option(help: .reason)
    var reason = ""

    func run() async throws {
      var request = UserRequest(
        name: name, role: role, seconds: try DurationText.parse(ttl).wholeSeconds, reason: reason)
      // An empty name is refused, and never means all namespaces.
      let names = namespace.flatMap { $0.split(separator: ",", omittingEmptySubsequences: false) }
      if !names.isEmpty { request.namespaces = names.map { TypedValue.trimmed($0) } }
      try Terminal.makeOutputPrivate()
      let user = try await Terminal.waiting(for: "the cluster to give \(name) the role") {
        try await agent.client.call(API.addUser(request), timeout: .seconds(30))
      }
      Terminal.out(user.kubeconfig)
      await PublicKubectl.update(from: agent.directory)
      for warning in user.warnings { Terminal.note("warning: \(warning)") }
      if role == .edit, names.isEmpty {
        Terminal.note("note: edit in all namespaces is as strong as admin. --namespace limits it.")
      }
    }
  }

  struct ListUsers: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
      commandName: "list", abstract: "List the users that were not revoked.",
      discussion: """
        Examples:

          muster user list -o json
        """)

    private struct UserList: Encodable {
      var schemaVersion = 1
      var users: [[String: String]]
    }

    @OptionGroup var origin: HistoryOrigin
    @OptionGroup var moment: AtOption
    @OptionGroup var output: OutputOptions

    func run() async throws {
      let cluster = try moment.state(try await origin.open())
      let now = moment.at == nil ? Timestamp.now : cluster.lastTime
      let columns = ["name", "role", "state", "expires", "namespaces"]
      let rows = cluster.setup.users.values.map(\.value).sorted { $0.name < $1.name }.map {
        [
          $0.name, $0.role.rawValue, $0.expires > now ? "valid" : "expired", $0.expires.rfc3339,
          $0.namespaces.isEmpty ? "*" : $0.namespaces.joined(separator: ","),
        ]
      }
      let list = UserList(users: rows.map { Dictionary(uniqueKeysWithValues: zip(columns, $0)) })
      let table = TextTable(header: columns.map { $0.uppercased() }, rows: rows)
      Terminal.out(
        try AnswerRenderer.text(list, pretty: table.render(), format: output.format.rawValue))
    }
  }

  struct RevokeUser: AsyncParsableCommand, AsksForAbsence {
    static let absence = ErrorCode.userUnknown
    static let configuration = CommandConfiguration(
      commandName: "revoke", abstract: "End the rights of a user's kubeconfig.",
      discussion: """
        Examples:

          muster user revoke backup-job
        """)

    @OptionGroup var agent: LocalAgent
    @Argument(help: "The user's name.")
    var name: String
    @Option(help: .reason)
    var reason = ""

    func wasThere() async throws -> Bool {
      let history = try await HistoryReader.open(agent.directory).history
      var isRevoked = false
      try history.forEachEvent(from: history.first, through: history.head) { recorded in
        if recorded.envelope.event == .setup(.userRevoked(name: name)) { isRevoked = true }
        return !isRevoked
      }
      return isRevoked
    }

    func run() async throws {
      let route = API.revokeUser.with(.name, name).with(.reason, reason)
      Terminal.out(try await agent.client.call(route, timeout: .seconds(30)))
    }
  }
}
