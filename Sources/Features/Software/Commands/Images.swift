// Images that every node has, without a registry. Each is a setting that names an archive.

import ArgumentParser
import Basics
import Glibc
import Kubernetes
import Membership
import NodeKit
import Platform
import Projections
import Replay

struct Images: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "images", abstract: "Give your own images to all nodes, without a registry.",
    discussion: """
      Examples:

        muster images import web.tar
        muster images list
      """, subcommands: [ImportImages.self, ListImages.self, RemoveImages.self],
    defaultSubcommand: ListImages.self)

  struct ImportImages: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
      commandName: "import", abstract: "Import an archive on all nodes, also on later ones.",
      discussion: """
        It takes what docker save or podman save write, also compressed. An image replaces the \
        one of its name. With --force, it also takes images for another processor.

        Examples:

          muster images import web.tar.gz
          docker save web:1.0 | muster images import
        """)

    @OptionGroup var agent: LocalAgent
    @Argument(help: "The archive; - for standard input.", completion: .file())
    var file = "-"
    @OptionGroup var options: RolloutOptions

    func run() async throws {
      let source = try open()
      try await agent.requireArchiveServer()
      let store = TarballStore(agent.directory)
      let names: [ImageName]
      let archive: Tarball
      do {
        let path = try store.takeIn(from: source)
        defer { unlink(path) }
        let content = try await ImageTarball(at: path)
        try requireOwnProcessor(content)
        names = content.names
        archive =
          try options.dryRun
          ? store.describe(path, for: content.architectures)
          : store.adopt(path, for: content.architectures)
      } catch {
        let subject = file == "-" ? "the archive" : escapedForDisplay(file)
        throw Failure("cannot import \(subject): \(error)", error.exitStatus)
      }
      for name in names where name.isAlwaysPulled {
        Terminal.note(
          "note: Kubernetes asks a registry for \(name), because of its tag. Give it another tag, "
            + "or give its pods imagePullPolicy: IfNotPresent")
      }
      let changes = names.map { Setting($0.key, archive.description) }
      try await options.begin(RolloutPlan(changing: changes), agent)
    }

    private func open() throws -> Int32 {
      guard file != "-" else {
        guard isatty(STDIN_FILENO) == 0 else {
          throw ValidationError("name an archive, like web.tar")
        }
        return STDIN_FILENO
      }
      let descriptor = Glibc.open(file, O_RDONLY | O_CLOEXEC)
      guard descriptor >= 0 else {
        throw Failure(Failure.system("read", escapedForDisplay(file)).message, .usage)
      }
      return descriptor
    }

    private func requireOwnProcessor(_ content: ImageTarball) throws {
      let own = ProgramStore.architecture
      guard !content.architectures.contains(own), !options.force else { return }
      throw Failure(
        "it is for \(joinedList(content.architectures, "and")), and this machine is \(own). Build "
          + "it with --platform linux/\(own). If it is meant for other nodes, add --force", .usage)
    }
  }

  struct ListImages: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
      commandName: "list", abstract: "List the imported images.",
      discussion: """
        For all images of one node, also the pulled ones: muster ctr images list.

        Examples:

          muster images list
        """)

    @OptionGroup var origin: HistoryOrigin
    @OptionGroup var moment: AtOption
    @OptionGroup var output: OutputOptions

    func run() async throws {
      let list = ImageList(try moment.state(try await origin.open()))
      Terminal.out(
        try AnswerRenderer.text(list, pretty: list.pretty, format: output.format.rawValue))
    }
  }

  struct RemoveImages: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
      commandName: "remove", abstract: "Remove imported images from all nodes.",
      discussion: """
        Containers that run go on, but cannot start again.

        Examples:

          muster images remove web:1.0
        """)

    @OptionGroup var agent: LocalAgent
    @Argument(help: ArgumentHelp("Their names.", valueName: "image"))
    var names: [String]
    @OptionGroup var options: RolloutOptions

    func run() async throws {
      let setup = try await agent.state().setup
      let keys = try names.map { text in
        guard let key = ImageName(text)?.key else {
          throw Failure("\(quoted(text)) is no name of an image. See: muster images list", .usage)
        }
        if setup[key] == nil {
          Terminal.note("note: no image \(quoted(text)) is imported. See: muster images list")
        }
        return key
      }
      try await options.begin(RolloutPlan(changing: Set(keys).map { Setting($0, nil) }), agent)
    }
  }
}

extension LocalAgent {
  /// Fails before a large file is read if this node could not hand it to the others.
  func requireArchiveServer() async throws {
    try directory.requireNode()
    guard try NodeFile.load(directory)?.isArbiter != true else {
      throw Failure(
        "an arbiter keeps no archives. Type this on another server", .refused)
    }
    try await follow(RolloutRequest(.check(RolloutPlan(changing: []))))
  }
}
