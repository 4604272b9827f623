import Basics
import ControllerKit
import ControllerLoop
import Fakes
import Membership
import Platform
import Projections
import Replication
import TraefikReports

/// The node on which controllers run, with its log and the other machines.
final class FakeHost: ControllerHost {
  struct State {
    /// n1 is the control plane, n2 and n3 are workers.
    var members = [member(1), member(2), member(3)]
    var departed: [DepartedNode] = []
    var settings = ["pod-range": "10.244.0.0/16"]
    var setup = KubernetesSetup()
    var troubles = TroubleState()
    var volumeEvents: [VolumeEvent] = []
    var rotation: CARotation?
    var isLeading = true
    var hasMajority = true
    /// Whether this node learns from a confirmation that another one leads.
    var isDeposed = false
    /// The machines whose heartbeats arrive.
    var alive: [NodeID] = []
    var missing: [NodeID] = []
    var areVolumesUnchanged = false
    /// Answers in place of the usual ones.
    var results: [Errand: Result<ErrandResult, Failure>] = [:]
    /// What Traefik lists; nil while it does not answer.
    var routes: [TraefikRoute]?
    /// Takes the place of that list, for routes that follow the objects.
    var currentRoutes: (@Sendable () throws -> [TraefikRoute])?
    var traefikLog = TraefikLog()
    /// Carries out the order of a certificate.
    var ca: @Sendable (CertificateOrder) throws -> OrderOutcome = { _ in .init(.nothing) }
  }

  let signals = [VersionSignal()]
  let errands = Shared<[Errand]>([])
  private let shared = Shared(State())
  private let clock: FakeClock

  init(clock: FakeClock) { self.clock = clock }

  /// A change of it wakes the controllers.
  var state: State {
    get { shared.value }
    set { edit { $0 = newValue } }
  }

  private func edit(_ change: (inout State) -> Void) {
    shared.withLock(change)
    signals[0].raise()
  }

  /// Returns a member with the address 10.0.0.ID. The members 2 and 12 are both named n2.
  static func member(_ id: UInt64, isArbiter: Bool = false, release: String = "0.7.0") -> Member {
    let suffix = id == 1 ? "kubernetes.1.34.3" : "kubelet.1.34.3"
    let record = NodeRecord(
      id: NodeID(id), name: "n\(id % 10)", role: id == 1 || isArbiter ? .controlPlane : .worker,
      endpoints: Endpoints(cluster: Address("10.0.0.\(id):25000")!),
      key: Digest(words: [id, 0, 0, 0]), failureDomain: "1",
      version: "\(release)+" + (isArbiter ? "arbiter" : suffix))
    return Member(record: record, joined: .now, joinIndex: id, endpointIndex: id)
  }

  var isLeading: Bool { state.isLeading }

  var signs: LastContacts {
    var signs = LastContacts(at: .zero)
    // The clock may move on before the pass reads it.
    for id in state.alive { signs.hear(id, at: clock.now + .seconds(3600)) }
    for id in state.missing {
      signs.missing.miss(id, since: .zero, silence: .seconds(2), at: clock.now + .seconds(3600))
    }
    return signs
  }

  func cluster() -> Cluster {
    var state = state
    state.setup.settings = state.settings.mapValues { .init($0, at: 1) }
    return Cluster(
      id: ClusterID(1), incarnation: 1, formed: clock.wall, nodes: state.members,
      departed: state.departed, rotation: state.rotation, setup: state.setup,
      troubles: state.troubles)
  }

  func confirm() -> Bool {
    shared.withLock { state in
      if state.isDeposed { state.isLeading = false }
      return state.hasMajority
    }
  }

  /// Applies an event of failover at index 7, and one about volumes at the next index.
  func record(_ event: SetupEvent) throws {
    switch event {
    case .failover(let event): edit { $0.setup.failover.apply(event, at: 7) }
    case .volume(let event):
      edit {
        $0.volumeEvents.append(event)
        $0.setup.volumes.apply(event, at: 10 + UInt64($0.volumeEvents.count))
      }
    default: throw Failure("the fake cannot apply \(event)")
    }
  }

  private func saved(by job: VolumeJob) -> [SavedData] {
    switch job {
    case .saveVolumes(_, let volumes): volumes.map { SavedData($0.name, at: clock.wall) }
    case .saveCluster: [SavedData(SavedData.cluster, at: clock.wall)]
    case .transfer, .retire: []
    }
  }

  func run(_ errand: Errand) throws -> ErrandResult {
    errands.withLock { $0.append(errand) }
    if let result = state.results[errand] { return try result.get() }
    return switch errand {
    case .volume(.makeDirectory(let volume, _)), .volume(.findDirectory(let volume, _)):
      .directory(path: "/volumes/" + volume)
    case .volume(.trashDirectory): .noDirectory
    case .volume(.compare): .isUnchanged(state.areVolumesUnchanged)
    case .volume(.volumeJob(let job, _)): .jobEnded(VolumeJobResult(saved: saved(by: job)))
    case .switchOff: .notSwitchedOff(problem: nil)
    case .ingress(.readCertificate): .validity(nil)
    case .ingress(.listRoutes):
      try (state.currentRoutes?() ?? state.routes).map { .routes($0, pod: "traefik") }
        ?? .noAnswer("refused")
    case .ingress(.readLog): .log(state.traefikLog)
    case .listPorts: .ports(MachinePorts())
    case .probe: .addressIsFree(true)
    case .resolve(let host): .resolved(host)
    case .connect, .connectToService: .accepts(true)
    case .ingress(.orderCertificate(let order)): .ordered(try state.ca(order))
    case .readKubeletCA: .ca(certificates: "CA \(errands.value.count)", root: "root")
    }
  }
}
