// Commands that move all objects: into a file, out of one, and from another datastore.

import ArgumentParser
import Basics
import Glibc
import Kubernetes
import Lifecycle
import Membership
import NodeKit
import Platform
import Replay

struct ExportDatastore: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "export",
    abstract: "Write all objects of the datastore into one file.",
    discussion: """
      The file has every key at one revision, while the datastore goes on. It contains the secrets \
      of Kubernetes, so only its owner may read it. muster datastore import restores it.

      Without a leader, or without an agent, the command reads the files of this node. It says so, \
      because other nodes may have later changes. If the files are damaged, it saves what is \
      intact, and says what is lost (exit code 65).

      Examples:

        muster datastore export objects.export
      """)

  @OptionGroup var agent: LocalAgent
  @Argument(file: "The file to create; - for standard output.", valueName: "target")
  var target: String

  func run() async throws {
    let source = try await agent.objectSource()
    let file = try NewFile(target)
    let export = try await agent.export(source) { try file.write($0) }
    try file.finish()
    Terminal.note(
      "exported \(counted(export.content.records, "key")) at revision \(export.revision)"
        + (target == "-" ? "" : " to \(escapedForDisplay(target))"))
    if case let paths = try agent.directory.secretsKeyFiles, !paths.isEmpty {
      Terminal.note(
        escapedForDisplay(
          "note: the Secrets in it are encrypted. Keep their keys: (umask 077; cat "
            + "\(paths.map(shellQuoted).joined(separator: " ")) >KEYS). After an import into "
            + "another cluster, or a new key: muster set secrets.previous-key=KEYS"))
    }
    if case .files = source {
      Terminal.note("note: this is the newest revision on this node. Later changes may be missing")
    }
    for line in export.damage { Terminal.note("warning: \(escapedForDisplay(line))") }
    if !export.damagedKeys.isEmpty {
      let names = export.damagedKeys.prefix(20).map {
        escapedForDisplay(String(decoding: $0, as: UTF8.self))
      }
      Terminal.note(
        "\(counted(export.damagedKeys.count, "key")) could not be read, and are missing in the "
          + "file: \(names.joined(separator: " "))"
          + (export.damagedKeys.count > names.count ? " ..." : ""))
    }
    if !export.damage.isEmpty || !export.damagedKeys.isEmpty { throw ExitCode(.damaged) }
  }
}

struct ImportDatastore: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "import",
    abstract: "Restore an exported file into this cluster's datastore.",
    discussion: """
      Stop all API servers first. Each key gets back its value, revisions, version and lease, so \
      that clients go on where they were. A datastore with keys is refused (exit code 3) without \
      --force. Until all is loaded, the datastore refuses clients; if the command is interrupted, \
      run it again.

      After a node left its cluster, or a new cluster began without the objects of the old one, \
      the datastore refuses clients until it gets an export or --empty.

      If the files of the only server are damaged, --force sets them aside.

      Examples:

        muster datastore import objects.export
      """)

  @OptionGroup var agent: LocalAgent
  @Argument(file: "What muster datastore export wrote; - for standard input.")
  var file: String?
  @Flag(help: "Begin without any key instead of with a file.")
  var empty = false
  @Flag(help: "Replace the keys that the datastore has; they stay in archive/.")
  var force = false

  func validate() throws {
    if (file == nil) != empty { throw ValidationError("give a file, or --empty to begin without") }
  }

  func run() async throws {
    // Without a file, the import begins with a temporary one in the data directory.
    if file == nil || file == "-" { try agent.directory.requireNode() }
    let exported =
      try file.map { try ExportedFile($0, keepingIn: agent.directory) }
      ?? ExportedFile(emptyIn: agent.directory)
    try await agent.warnOfCollisions(with: exported)
    if let file, file != "-", try agent.directory.programDirectory != nil {
      try warnOfMissingKeys(in: file)
    }
    let datastore = try await agent.datastore(taking: exported.index.countedSize, replacing: force)
    let count = exported.index.content.records
    let revision = try await DatastoreImport(exported, into: datastore, replacesKeys: force) {
      LoadProgress.show($0, of: count)
    }.run()
    LoadProgress.end()
    Terminal.out(
      "imported \(counted(count, "key")); the datastore goes on at revision \(revision).\n")
  }

  private func warnOfMissingKeys(in path: String) throws {
    let source = try ReadableFile(path)
    var names: Set<String> = []
    var tail: [UInt8] = []
    while let bytes = try source.next() {
      names.formUnion(SettingFiles.secretsKeyNames(in: tail + bytes))
      tail = Array((tail + bytes).suffix(64))
    }
    for own in try agent.directory.secretsKeyFiles {
      names.subtract(
        try SettingFiles.secretsKeys(in: try agent.directory.read(own) ?? []).map(\.name))
    }
    guard !names.isEmpty else { return }
    let files = names.sorted().map { escapedForDisplay("kubernetes/files/\($0.dropFirst(7))*") }
    Terminal.note(
      "warning: no API server gets ready without the keys of these Secrets. In the data directory "
        + "that the export came from, they are \(joinedList(files, "and")). Put them into one "
        + "file. After the import, start Kubernetes. While it waits for its API server, or once it "
        + "has given up, run: muster set secrets.previous-key=FILE")
  }
}

struct CopyDatastore: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "copy",
    abstract: "Move a running etcd, or the datastore of k3s, into this cluster's datastore.",
    discussion: """
      Stop all API servers of the old datastore first, and keep it running. Everything is copied \
      and compared; the old datastore is only read. Then start the API servers with the new one: \
      muster datastore credentials prints their options. If the old datastore changes during the \
      copy, the command says so (exit code 3), and can be run again.

      For a kubeadm cluster the files are in /etc/kubernetes/pki/etcd: ca.crt, server.crt and \
      server.key.

      Examples:

        muster datastore copy --from http://127.0.0.1:2379
      """)

  @OptionGroup var agent: LocalAgent
  @Option(
    help: ArgumentHelp(
      "The old datastore: https://HOST:PORT, http://HOST:PORT or unix://SOCKET.", valueName: "url"))
  var from: String
  @Option(file: "The authority that signed its certificate, in PEM.")
  var cacert: String?
  @Option(file: "A certificate that it accepts, in PEM.")
  var cert: String?
  @Option(file: "The certificate's key, in PEM.")
  var key: String?
  @Flag(help: "Replace the keys that this cluster's datastore has.")
  var force = false

  func validate() throws {
    if (cert == nil) != (key == nil) { throw ValidationError("--cert and --key go together") }
  }

  func run() async throws {
    try agent.directory.requireNode()
    let address = ServerAddress(from, ca: cacert, certificate: cert, key: key)
    let source = try await RemoteDatastore.connect(to: address)
    let target = try await agent.datastore(taking: 0, replacing: force)
    let own = try await agent.client.call(API.datastore.with(.own))
    Terminal.note("reading \(from)")
    let copied = try await DatastoreMigration.run(
      from: source, to: target, keepingIn: agent.directory, limit: own.limitBytes ?? .max,
      replacesKeys: force, inspect: agent.warnOfCollisions, progress: LoadProgress.show)
    LoadProgress.end()
    let digest = hex(copied.export.content.digest.prefix(8))
    Terminal.out(
      """
      copied \(counted(copied.export.content.records, "key")) from \(from); the datastore goes on \
      at revision \(copied.revision).
      Keys, values and revisions are the same on both sides: SHA-256 \(digest)...

      """)
  }
}

extension LocalAgent {
  /// Where an export reads the objects.
  enum ObjectSource {
    case datastore(RemoteDatastore)
    /// This node's files, because no leader can say what is newest.
    case files(FileReason)
  }

  /// Why an export reads this node's files.
  enum FileReason: String {
    case noAgent = "no agent runs here"
    case failed = "the datastore does not run on this node"
    case noLeader = "the datastore has no leader"
    case fullDisk = "this node's disk is full, so its datastore does not keep up with the others"
    case behind = "this node's datastore does not keep up with its leader"
  }

  /// Passes an export of all objects to `write`.
  func export(
    _ source: ObjectSource, to write: ([UInt8]) throws -> Void
  ) async throws -> DatastoreExport {
    switch source {
    case .datastore(let datastore): return try await DatastoreExport.write(datastore, to: write)
    case .files(let reason):
      Terminal.note("\(reason.rawValue): reading the files in \(escapedForDisplay(path))")
      // Files that are being written would look damaged.
      guard reason == .noAgent || reason == .failed else {
        return try DatastoreExport.write(try StoredObjects.read(directory), to: write)
      }
      let (store, damage) = try StoredObjects.salvage(directory)
      return try DatastoreExport.write(store, damage: damage, to: write)
    }
  }

  /// Connects to the datastore, or chooses the files if no leader confirms its state within some
  /// seconds.
  func objectSource() async throws -> ObjectSource {
    var reason = FileReason.noLeader
    for attempt in 0..<5 {
      if attempt > 0 { try await Task.sleep(for: .milliseconds(500)) }
      let answer: DatastoreAnswer
      do {
        answer = try await client.call(API.datastore.with(.own))
      } catch let error as NotRunning {
        guard directory.hasContent(directory.datastore) else { throw error }
        return .files(.noAgent)
      }
      if answer.state == .failed { return .files(.failed) }
      let mayGetLeader = [.starting, .running, .loading].contains(answer.state)
      reason = answer.disk == .full ? .fullDisk : answer.leader == nil ? .noLeader : .behind
      if mayGetLeader, answer.leader == nil { continue }
      let datastore = try await datastore()
      do {
        _ = try await datastore.revision()
        return .datastore(datastore)
      } catch let failure as Failure where failure.exitCode == .timedOut && answer.state == .running
      {
        await datastore.close()
        if reason == .fullDisk { break }
      }
    }
    return .files(reason)
  }

  /// Connects to this node's datastore.
  /// - Parameters:
  ///   - size: The bytes that it has to take; nil if it is only read. It begins if there is none.
  ///   - replacesKeys: Whether it may have keys nevertheless.
  /// - Throws: `Failure` if it cannot serve.
  fileprivate func datastore(
    taking size: Int? = nil, replacing replacesKeys: Bool = false
  ) async throws -> RemoteDatastore {
    var answer = try await client.call(API.datastore.with(.own))
    if let excess = SizeExcess(size: size ?? 0, limit: answer.limitBytes ?? .max) {
      throw excess.failure
    }
    if answer.disk == .damaged, size != nil, replacesKeys {
      answer = try await client.call(API.replaceDatastore)
    }
    if answer.state == .failed {
      throw Failure(
        "the datastore ended on this node: \(answer.failure ?? ""). "
          + (answer.disk == .damaged
            ? "To set its files aside and begin anew, repeat the command with --force"
            : "Remove the cause, then restart the agent, or run the command on another "
              + "server"))
    }
    if [.absent, .empty].contains(answer.state), size == nil {
      throw Failure("there is nothing to export: this cluster's datastore has no objects yet")
    }
    if size != nil, !replacesKeys, answer.keys ?? 0 > 0 { throw DatastoreImport.hasKeys }
    if size != nil, answer.disk == .lostObjects, answer.leader == nil {
      throw Failure(
        "this node lost its objects, and no node that has them leads the datastore. Nothing was "
          + "changed; see: muster recover\(directory.option)", .timedOut)
    }
    let datastore = try await RemoteDatastore.connect(
      to: ServerAddress("unix://\(answer.socket)"), named: "this node's datastore")
    if replacesKeys, answer.state == .running, answer.keys ?? 0 > 0 { try await archive(datastore) }
    return datastore
  }

  /// Names what in a copy does not fit the Kubernetes that muster runs here.
  fileprivate func warnOfCollisions(with copy: ExportedFile) async throws {
    guard try directory.programDirectory != nil else { return }
    let history = try await HistoryReader.open(directory).history
    for warning in try copy.collisions(with: try history.state(at: history.head)) {
      Terminal.note("warning: \(warning)")
    }
  }

  /// Exports the objects that are about to be replaced on all nodes.
  private func archive(_ datastore: RemoteDatastore) async throws {
    let path = directory.newArchivePath("objects-before-import")
    Terminal.note("the objects that are replaced stay in \(escapedForDisplay(path))")
    do {
      try directory.makeDirectory(directory.retiredData)
      let file = try NewFile(path)
      _ = try await DatastoreExport.write(datastore) { try file.write($0) }
      try file.finish()
    } catch {
      throw Failure(
        "cannot keep the objects that would be replaced, so nothing was changed: \(error)")
    }
  }
}

/// Shows on a terminal how much is loaded.
private enum LoadProgress {
  static func show(_ count: Int, of total: Int) {
    guard isatty(STDERR_FILENO) == 1 else { return }
    Terminal.showStatus("loaded \(count) of \(total) keys")
  }

  static func end() { if isatty(STDERR_FILENO) == 1 { Terminal.showStatus("") } }
}
