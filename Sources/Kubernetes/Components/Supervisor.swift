// Keeps a node's components running. One task does that in rounds: it checks the programs, and then
// compares each component with what should run. Commands only change what should run, between two
// rounds, and wait.

package import AgentAPI
import AsyncHTTPClient
package import Logging
package import Membership
package import NIOCore
import NIOHTTP1
import NIOSSL
package import NodeFiles
package import Platform
import Synchronization
import Transport

/// What the components of a node need from its cluster.
package protocol ComponentHost: Sendable {
  /// Returns a new certificate with its key for this worker.
  func certificate(_ kind: CertificateKind, addresses: [Host]) async throws -> String
  /// Returns why the cluster does not allow a release on this node; nil if it does.
  func skewViolation(of release: KubernetesRelease) async throws -> String?
  /// Returns whether another API server is a minor version behind this release.
  func hasAPIServer(before release: KubernetesRelease) async -> Bool
  /// Asks the API servers of the other nodes, and returns whether one is ready.
  func hasOtherReadyAPIServer() async -> Bool
  /// Returns whether this node's proxy has a ready API server; true if there is no proxy.
  func reachesAPIServer() async -> Bool
  /// Returns whether this node's datastore has failed, or has a full disk.
  func isDatastoreBroken() async -> Bool
  /// Returns whether this node is in contact with a majority of the control plane.
  func isAvailable() async -> Bool
  /// Has the log record the release that this node runs.
  func announce(_ release: KubernetesRelease) async
}

/// Runs the components of one node in one cluster.
package actor Supervisor {
  package nonisolated let node: ComponentNode
  let host: any ComponentHost
  let launcher: ComponentLauncher
  let logger: Logger
  private let http: HTTPClient

  var records: ComponentRecords
  private var savedRecords: ComponentRecords
  var programs: ProgramFolder?
  var pinned: [Component: ProgramFolder] = [:]
  var settingsVersion: [UInt64] = []
  var settingsProblem: String?
  /// Grows when the records have changed.
  package nonisolated let changes = VersionSignal()
  /// Whether they are accepted once the API server runs.
  private var isOnTrial = false
  /// Why no component is started, and when the programs are checked again.
  var folderProblem: (text: String, retry: Duration)?
  var states: [Component: ComponentState] = [:]
  /// The number of finished rounds.
  private(set) var rounds = 0
  private(set) var isInRound = false
  var isChanging = false
  /// When the rounds began, and until when the API server stays away if another one is ready.
  var began = Duration.zero
  var heldUntil = Duration.zero
  var contact = APIContact()
  var machine = MachineFacts()
  /// What the machine's containerd said when the kubelet last started.
  var runtime: RuntimeFacts?
  var network = NetworkCondition()
  var imageProblem: String?
  var comeback = Comeback.unasked
  /// Whether Kubernetes has this node's Node; nil if that is unknown.
  nonisolated let hasNode = Mutex<Bool?>(nil)
  private(set) var task: Task<Void, Never>?
  private var pause: Task<Void, any Error>?

  var now: Duration { .nanoseconds(MonotonicClock.now()) }
  var folder: String {
    programs?.path ?? records.folder ?? ""
  }

  package init(
    _ node: ComponentNode, folder: String, host: any ComponentHost, group: any EventLoopGroup,
    logger: Logger
  ) {
    (self.node, self.host, self.logger) = (node, host, logger)
    launcher = ComponentLauncher(node.directory)
    var configuration = ClusterClient.configuration
    configuration.httpVersion = .http1Only
    http = HTTPClient(eventLoopGroupProvider: .shared(group), configuration: configuration)
    var stored = ComponentRecords.load(node.directory)
    savedRecords = stored
    if stored.hasNoPods == true,
      stored.scope?.split(separator: "/").first != node.scope.split(separator: "/").first
    {
      // What was stopped was the Kubernetes of another cluster.
      (stored.isStopped, stored.hasNoPods) = (false, nil)
    }
    if stored.scope != node.scope {
      (stored.scope, stored.release, stored.pinned) = (node.scope, nil, nil)
      (stored.settings, stored.awaitsSettings) = (nil, true)
    }
    if stored.option != folder, stored.folder != folder {
      (stored.folder, stored.pinned) = (folder, nil)
    }
    stored.option = folder
    records = stored
  }

  /// The release that the cluster has accepted for this node.
  package var release: KubernetesRelease? { records.release.flatMap { KubernetesRelease($0) } }

  /// Takes over the components that run, and begins the rounds.
  package func begin() {
    for component in Component.allCases { states[component] = ComponentState() }
    for process in launcher.running() {
      states[process.component]?.process = process
      states[process.component]?.policy.started(at: now)
      states[process.component]?.isOrphan = true
      states[process.component]?.mayBeRegistered = true
    }
    contact = APIContact(after: records, at: now)
    records.endedAt = nil
    noteStart()
    task = Task {
      while !Task.isCancelled {
        isInRound = true
        await round()
        (isInRound, rounds) = (false, rounds + 1)
        let isCalm = !isChanging && !states.values.contains(where: \.isStarting)
        pause = Task { try await Task.sleep(for: .milliseconds(isCalm ? 2000 : 200)) }
        if !Task.isCancelled { try? await pause?.value }
      }
    }
  }

  /// Ends the rounds. The components go on.
  package func end() async {
    task?.cancel()
    wake()
    await task?.value
    try? await http.shutdown()
    records.unsteadyStarts = nil
    records.endedAt = (contact.lostAt ?? now).nanoseconds
    try? saveRecords()
  }

  func wake() { pause?.cancel() }

  /// Stops components and deletes their credentials, unless they are those of `node`.
  package static func clear(_ directory: DataDirectory, keeping node: ComponentNode?) async {
    guard node != nil || directory.exists(directory.components) else { return }
    await stop(
      ComponentLauncher(directory).running().filter { $0.scope != node?.scope }, hasDatastore: false
    )
    var records = ComponentRecords.load(directory)
    guard node == nil || records.scope != node?.scope else { return }
    try? directory.removeTree(ComponentFile.folder(in: directory))
    // The other nodes may be upgraded before this one runs Kubernetes again.
    let before = records
    (records.release, records.settings, records.awaitsSettings) = (nil, nil, true)
    if records != before { try? records.save(directory) }
  }

  /// Stops the components of a node whose agent does not run, until `muster kubernetes start`.
  package static func stop(_ directory: DataDirectory, withPods: Bool = false) async throws {
    await stop(ComponentLauncher(directory).running(), hasDatastore: false)
    var records = ComponentRecords.load(directory)
    records.isStopped = true
    if withPods {
      await PodRemoval.run(in: directory)
      records.hasNoPods = true
    }
    try records.save(directory)
  }

  /// - Parameter hasDatastore: whether the API server has the datastore that its clients know.
  private static func stop(_ processes: [ComponentProcess], hasDatastore: Bool) async {
    // The API server is the last, so that the others can still write.
    for isLast in [false, true] {
      await withDiscardingTaskGroup { stops in
        for process in processes where (process.component == .apiserver) == isLast {
          stops.addTask { await process.stop(isOrderly: hasDatastore || !isLast) }
        }
      }
    }
  }

  private func round() async {
    // On a full disk, a later round saves them.
    defer { try? saveRecords() }
    if now - began >= Self.steadyAfter { records.unsteadyStarts = nil }
    guard !records.isStopped else {
      await Self.stop(states.values.compactMap(\.process), hasDatastore: true)
      for component in Component.allCases { states[component] = ComponentState() }
      return
    }
    await checkPrograms()
    for component in Component.allCases where !Task.isCancelled { await supervise(component) }
    if isOnTrial, states[.apiserver]?.isSettled == true, let programs {
      await accept(programs.release)
    }
  }

  func saveRecords() throws {
    guard records != savedRecords else { return }
    try records.save(node.directory)
    savedRecords = records
    changes.raise()
    // The link follows an upgrade. The records come first, so that no crash undoes that.
    if node.hasManagedPrograms, let folder = records.folder, folder != records.option,
      FileSystem.parent(of: folder) == records.option.map(FileSystem.parent)
    {
      try node.directory.usePrograms(folder)
      records.option = folder
      try saveRecords()
    }
  }

  // MARK: Programs

  func programs(of component: Component) -> ProgramFolder? { pinned[component] ?? programs }

  /// Accepts the programs at the start, and again when they are replaced.
  private func checkPrograms() async {
    guard programs?.hasChanged != false else { return folderProblem = nil }
    guard now >= folderProblem?.retry ?? .zero else { return }
    do {
      let found = try await checked(folder)
      var others: [Component: ProgramFolder] = [:]
      for (component, path) in records.pinned ?? [:] {
        others[component] = try? await ProgramFolder(path, for: node.role)
      }
      try Task.checkCancellation()
      use(found, pinned: others)
      // The log has a new minor version only once it works, since there is no way back from it.
      let before = release ?? node.directory.inheritedRelease
      isOnTrial = node.role == .controlPlane && found.release.minor > before?.minor ?? .max
      if !isOnTrial { await accept(found.release) }
    } catch {
      let text = escapedForDisplay("\(error)")
      if text != folderProblem?.text, !Task.isCancelled {
        logger.error("Kubernetes is not started: \(text)")
      }
      folderProblem = (text, now + .seconds(5))
    }
  }

  /// Returns the programs in a folder if this node may run them.
  func checked(_ path: String) async throws -> ProgramFolder {
    let found = try await ProgramFolder(path, for: node.role)
    // The cluster is asked only about a new release, so that a node can start without it.
    if found.release != release, let violation = try await host.skewViolation(of: found.release) {
      throw Failure("\(path) has Kubernetes \(found.release), but \(violation)", .refused)
    }
    return found
  }

  func use(_ found: ProgramFolder, pinned: [Component: ProgramFolder] = [:]) {
    (programs, self.pinned, folderProblem) = (found, pinned, nil)
    for state in states.values {
      state.retryNow()
      (state.inputs, state.overrides) = (nil, nil)
    }
  }

  func accept(_ release: KubernetesRelease) async {
    (records.release, isOnTrial) = (release.description, false)
    await host.announce(release)
  }

  // MARK: Readiness

  /// The checks send no secret, and some components sign their own certificates.
  private static var tls: TLSConfiguration {
    var tls = TLSConfiguration.makeClientConfiguration()
    (tls.certificateVerification, tls.trustRoots) = (.none, .certificates([]))
    return tls
  }

  func ask(_ url: String?, with credentials: ClientCredentials?) async -> RestartPolicy.Answer {
    guard let url else { return .ready }
    var request = HTTPClientRequest(url: url)
    var tls = Self.tls
    credentials?.apply(to: &tls)
    request.tlsConfiguration = tls
    guard let response = try? await http.execute(request, timeout: .seconds(3)) else {
      return .silence
    }
    // Reading the whole body lets the connection be reused.
    _ = await TimeLimit.run(.seconds(1)) { try? await response.body.collect(upTo: 64 << 10) }
    return response.status == .ok ? .ready : .unready
  }

  /// The state of all components.
  package var answer: ComponentsAnswer {
    var answer = ComponentsAnswer(folder: folder)
    answer.version = programs?.release.description ?? records.release
    answer.problem = folderProblem?.text ?? (awaitsSettings ? settingsProblem : nil)
    if let settings = records.settings?[.apiserver] {
      answer.isHardened = settings[SettingKey.hardening] == "on"
      answer.encryptsSecrets =
        settings[SettingKey.secretsKey] ?? settings[SettingKey.ownEncryption] != nil
    }
    answer.runtime = states[.kubelet]?.plan?.runtime
    answer.components = Component.allCases.filter(runs).compactMap {
      states[$0]?.row($0, isStopped: records.isStopped)
    }
    addProblems(to: &answer)
    return answer
  }

  package var runsKubeProxy: Bool { states[.proxy]?.process != nil }

  /// Returns the value that a component's flag has.
  package func flag(_ name: String, of component: Component) -> String? {
    let plan = states[component]?.plan
    return plan?.flags[name] ?? (name == "cluster-domain" ? plan?.domain : nil)
  }
}
