import ArgumentParser
import FoundationEssentials
import NodeKit
import Platform

struct DatastoreCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "datastore",
    abstract: "Look at the Kubernetes datastore, back it up, and move another one into it.",
    discussion: """
      It keeps the objects of Kubernetes, in place of etcd. Every server serves it \
      with etcd's API: on the socket datastore.sock in its data directory, and over the network \
      with --datastore-api of muster agent. It begins with the first client, and its members \
      follow the cluster.
      """,
    subcommands: [
      ShowDatastore.self, DatastoreCredentials.self, ExportDatastore.self, ImportDatastore.self,
      CopyDatastore.self,
    ])

  struct ShowDatastore: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
      commandName: "status",
      abstract: "Show whether the datastore runs, how full it is, and who lags.",
      discussion: """
        LAG is the number of log entries that a node lacks; the leader knows it. Exits 0 whenever \
        the agent answers.

        Examples:

          muster datastore status -o json
        """)

    @OptionGroup var agent: LocalAgent
    @OptionGroup var output: OutputOptions

    func run() async throws {
      Terminal.out(
        try await agent.client.call(
          API.datastore.with(.format, output.format.rawValue), as: String.self))
    }
  }

  struct DatastoreCredentials: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
      commandName: "credentials",
      abstract: "Write a certificate for clients of the datastore over the network.",
      discussion: """
        Creates ca.crt, client.crt and client.key, and prints the options of kube-apiserver that \
        use them. Keep the key secret: with it, a client can read and change every object. Clients \
        on this machine can use the socket datastore.sock, which needs no certificate.

        Examples:

          muster datastore credentials datastore-client
        """)

    @OptionGroup var agent: LocalAgent
    @Argument(
      help: ArgumentHelp("The directory for the three files.", valueName: "directory"),
      completion: .directory)
    var path: String

    func run() async throws {
      try agent.directory.requireReadable()
      if !agent.directory.exists(agent.directory.kubernetes) { try agent.directory.requireNode() }
      let credentials = try KubernetesFiles(agent.directory).datastoreCredentials()
      let destination = DataDirectory(
        path.hasPrefix("/")
          ? path : "\(FileManager.default.currentDirectoryPath)/\(path)")
      let files = [
        ("ca.crt", credentials.ca, 0o644), ("client.crt", credentials.certificate, 0o644),
        ("client.key", credentials.key, 0o600),
      ]
      for (name, _, _) in files where destination.exists("\(destination.path)/\(name)") {
        throw Failure(
          "cannot write \(destination.path)/\(name): it exists already; name another directory")
      }
      for (name, text, mode) in files {
        try destination.write(
          Array(text.utf8), to: "\(destination.path)/\(name)", mode: UInt32(mode))
      }
      let urls = try await servedURLs().filter { $0.hasPrefix("https://") }
      Terminal.out(
        """
        --etcd-servers=\(urls.isEmpty ? "https://ADDRESS:2379" : urls.joined(separator: ","))
        --etcd-cafile=\(destination.path)/ca.crt
        --etcd-certfile=\(destination.path)/client.crt
        --etcd-keyfile=\(destination.path)/client.key

        """)
      if urls.isEmpty {
        Terminal.note(
          "note: no agent serves the datastore over the network here. On each server: "
            + "muster agent --datastore-api ADDRESS:2379")
      }
    }

    /// Asks the agent, and waits for one that is just starting. Empty if none answers.
    private func servedURLs() async throws -> [String] {
      let deadline = Deadline(after: .seconds(10))
      while true {
        do { return try await agent.client.call(API.datastore.with(.own)).urls } catch {
          let isStarting =
            error is NotRunning && ProcFiles.process(holding: agent.directory.lock) != nil
          guard isStarting, !deadline.hasPassed else { return [] }
        }
        try await Task.sleep(for: .milliseconds(100))
      }
    }
  }
}
