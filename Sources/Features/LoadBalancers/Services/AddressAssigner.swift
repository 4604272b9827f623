import Basics
import FeatureKit
import Membership
import NodeKit
import Platform
import Projections
import Rules

/// While this node leads, has the holders renew their floating addresses, and moves those that
/// their holder cannot keep.
struct AddressAssigner: NodeService {
  let log: any ClusterLog
  let isLeading: @Sendable () -> Bool
  let memory: FailoverObservations
  /// Returns the nodes that could hold each address of a Service; nil while that is not known.
  let candidates: @Sendable () -> [Host: [NodeID]]?
  let nodes: FloatingAddresses
  /// Returns whether the log has taken the event.
  let record: @Sendable (FailoverEvent) async -> Bool
  let clock: any ServiceClock

  /// What the holders have said.
  private struct Reports {
    var placement = AddressPlacement()
    var answers: [NodeID: RenewalAnswer] = [:]
    /// Nodes that have lost an address, and until when they are called to give it up.
    var former: [NodeID: Instant] = [:]
    /// Nodes that could not keep an address, and until when they are not given it again.
    var unfit: [Host: [NodeID: Instant]] = [:]
  }

  func run() async {
    let reports = Shared(Reports())
    let news = VersionSignal()
    // A renewal never waits for a move.
    async let renewals: Void = keepRenewing(reports, news)
    while await clock.tick(every: AddressPlacement.lookInterval) {
      let alerts = isLeading() ? await place(reports, news) : []
      memory.addressAlerts.replace(by: alerts)
      if await !hasWork { await clock.tick(every: .seconds(1)) }
    }
    await renewals
    memory.addressAlerts.replace(by: [])
  }

  private var hasWork: Bool {
    get async { await !log.cluster().setup.failover.holders.isEmpty }
  }

  private func keepRenewing(_ reports: Shared<Reports>, _ news: VersionSignal) async {
    while !Task.isCancelled {
      let version = news.version
      let index = log.applied.version
      if isLeading() { await renew(reports, news) } else { reports.replace(by: Reports()) }
      if await hasWork || reports.withLock({ !$0.former.isEmpty }) {
        let isWaiting = reports.withLock { $0.answers.values.contains(where: \.isWaiting) }
        await clock.wait(
          for: news, above: version, atMost: AddressPlacement.interval / (isWaiting ? 4 : 1))
      } else {
        await log.applied.wait(above: index)
      }
    }
  }

  private func renew(_ reports: Shared<Reports>, _ news: VersionSignal) async {
    let cluster = await log.cluster()
    let start = clock.now
    let signs = memory.signs.value
    let holders = cluster.setup.failover.holders.values.map(\.value)
    let (former, answers) = reports.withLock {
      $0.former = $0.former.filter { $1 > start && !signs.missesAgent($0, at: start) }
      return ($0.former, $0.answers)
    }
    // A worker never holds the API's address, so it cannot end that lease.
    let apiLease = holders.first { $0.address == cluster.setup.apiAddress }?.after
    let released = answers.flatMap { id, answer in
      answer.released.filter { $0 != apiLease || cluster.node(id)?.isControlPlane != false }
    }
    let ended = released.filter(Set(holders.map(\.after)).contains)
    await withDiscardingTaskGroup { calls in
      for member in Set(holders.compactMap(\.node) + former.keys).compactMap(cluster.node) {
        calls.addTask {
          // One that gives an address up first dismisses its clients.
          let limit = AddressPlacement.answerLimit * (former[member.id] == nil ? 1 : 2)
          // No answer counts as no renewal.
          let answer = try? await nodes.renew(on: member, ended: ended, timeout: limit)
          reports.withLock { reports in
            reports.placement.note(member.id, hasRenewed: answer != nil, askedAt: start)
            guard let answer else {
              reports.answers[member.id]?.isWaiting = false
              return
            }
            if answer.released != reports.answers[member.id]?.released ?? [] { news.raise() }
            reports.answers[member.id] = answer
            if reports.former[member.id] == former[member.id] { reports.former[member.id] = nil }
          }
        }
      }
    }
  }

  /// Moves the addresses that have to, and returns what keeps others from it.
  private func place(_ reports: Shared<Reports>, _ news: VersionSignal) async -> [Alert] {
    let cluster = await log.cluster()
    let state = cluster.setup.failover
    let services = candidates()
    var wanted = services ?? [:]
    let pool = cluster.setup.balancesLoad ? cluster.setup.pool?.hosts ?? [] : []
    // The addresses of Services go on floating while no API server answers.
    for host in pool where services == nil && state.holders[host] != nil {
      wanted[host] = cluster.nodes.filter(OutageJudge.watches).map(\.id)
    }
    if let host = cluster.setup.apiAddress {
      wanted[host] = cluster.servingAPIServers.filter { $0.runs(.apiserver) }.map(\.id)
    }
    var alerts: [Alert] = []
    for host in Set(wanted.keys).union(state.holders.keys).sorted() {
      let old = state.holders[host]
      let known = reports.value
      let now = clock.now
      let answer = old?.value.node.flatMap { known.answers[$0] }
      let problem = answer?.declined[host.description]
      var move = AddressHolder(address: host, node: nil, after: old?.index ?? 0)
      if let eligible = wanted[host]?.filter({ known.unfit[host]?[$0] ?? now <= now }) {
        let isDeclined = problem != nil || answer?.isResigning == true
        let successors = known.placement.successors(
          for: host, among: eligible, isDeclined: isDeclined, state, memory.signs.value, at: now)
        move.node = await firstFit(for: host, of: successors.compactMap(cluster.node))
        if move.node == nil, old == nil && !eligible.isEmpty || problem != nil {
          let text = "no node can hold the address \(host): \(problem ?? "none is on its link")"
          alerts.append(
            Alert(
              ConditionID("floating-address", kind: Alert.failover), of: "\(host)", text: text,
              fix: "muster get"))
        }
        guard move.node != nil else { continue }
      }
      reports.withLock { reports in
        guard let id = move.node else { return }
        reports.placement.note(id, hasRenewed: true, askedAt: now)
        reports.answers[id]?.isResigning = false
        reports.answers[id]?.declined[host.description] = nil
      }
      guard await record(.addressAssigned(move)) else { break }
      reports.withLock { reports in
        guard let id = old?.value.node else { return }
        reports.former[id] = clock.now + AddressLeases.succession
        if problem != nil { reports.unfit[host, default: [:]][id] = now + .seconds(300) }
      }
      news.raise()
    }
    return alerts
  }

  /// Asks the best four at once, and four of the rest.
  private func firstFit(for host: Host, of members: [Member]) async -> NodeID? {
    let asked = Array(members.prefix(4)) + Random.shuffled(Array(members.dropFirst(4))).suffix(4)
    let fit = await withTaskGroup(of: NodeID?.self) { calls in
      for member in asked {
        calls.addTask {
          await nodes.fitness(of: member, for: host, probes: false) == .fit ? member.id : nil
        }
      }
      return await calls.reduce(into: Set<NodeID?>()) { $0.insert($1) }
    }
    return asked.first { fit.contains($0.id) }?.id
  }
}
