import Basics
import Fakes
import Kubernetes
import Membership
import Platform
import Projections
import Rules

/// The node on which controllers run, with its log and the other machines.
final class FakeHost: ControllerHost {
  /// The outcomes of some errands.
  struct Results {
    fileprivate var byErrand: [ErrandKey: Result<any Sendable, Failure>] = [:]

    subscript<Kind: Errand>(errand: Kind) -> Result<Kind.Answer, Failure>? {
      get {
        switch byErrand[ErrandKey(errand)] {
        case .success(let answer): (answer as? Kind.Answer).map { .success($0) }
        case .failure(let failure): .failure(failure)
        case nil: nil
        }
      }
      set { byErrand[ErrandKey(errand)] = newValue?.map { $0 as any Sendable } }
    }
  }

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
    var results = Results()
    /// What Traefik lists; nil while it does not answer.
    var routes: [TraefikRoute]?
    /// Takes the place of that list, for routes that follow the objects.
    var currentRoutes: (@Sendable () throws -> [TraefikRoute])?
    var traefikLog = TraefikLog()
    /// When the CA wants each certificate renewed.
    var renewalWindow: ClosedRange<Timestamp>?
    /// Carries out the order of a certificate.
    var ca: @Sendable (CertificateOrder) throws -> OrderOutcome = { _ in .init(.nothing) }
  }

  let signals = [VersionSignal()]
  let errands = Shared<[any Errand]>([])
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

  /// Returns the errands of one type that it was given, in order.
  func asked<Kind: Errand>(_ type: Kind.Type) -> [Kind] { errands.value.compactMap { $0 as? Kind } }

  func wasAsked<Kind: Errand>(_ errand: Kind) -> Bool { asked(Kind.self).contains(errand) }

  func run(_ errand: any Errand) throws -> any Sendable {
    errands.withLock { $0.append(errand) }
    if let result = state.results.byErrand[ErrandKey(errand)] { return try result.get() }
    switch errand {
    case let errand as HostErrand: return answer(errand)
    case let errand as VolumeErrand: return answer(errand)
    case let errand as IngressErrand: return try answer(errand)
    case let errand as LoadBalancerErrand: return answer(errand)
    case is FailoverErrand: return FailoverErrand.Answer.notSwitchedOff(problem: nil)
    case is AddOnErrand:
      return AddOnErrand.Answer.ca(certificates: "CA \(errands.value.count)", root: "root")
    default: throw Failure("the fake cannot run \(errand)")
    }
  }

  private func answer(_ errand: HostErrand) -> HostErrand.Answer {
    switch errand {
    case .resolve(let host): .resolved(host)
    case .connect: .accepts(true)
    case .countWebhookCalls: .webhookCalls([:])
    }
  }

  private func answer(_ errand: VolumeErrand) -> VolumeErrand.Answer {
    switch errand {
    case .makeDirectory(let volume, _), .findDirectory(let volume, _):
      .directory(path: "/volumes/" + volume)
    case .trashDirectory: .noDirectory
    case .compare: .isUnchanged(state.areVolumesUnchanged)
    case .volumeJob(let job, _): .jobEnded(VolumeJobResult(saved: saved(by: job)))
    }
  }

  private func answer(_ errand: IngressErrand) throws -> IngressErrand.Answer {
    switch errand {
    case .readCertificate: .validity(nil)
    case .askForRenewal: .renewalWindow(state.renewalWindow)
    case .listRoutes:
      try (state.currentRoutes?() ?? state.routes).map { .routes($0, pod: "traefik") }
        ?? .noAnswer("refused")
    case .readLog: .log(state.traefikLog)
    case .orderCertificate(let order): .ordered(try state.ca(order))
    }
  }

  private func answer(_ errand: LoadBalancerErrand) -> LoadBalancerErrand.Answer {
    switch errand {
    case .listPorts: .ports(MachinePorts())
    case .probe: .addressIsFree(true)
    }
  }
}
