// How volumes and rounds of backups look as events and as facts.

import Basics
import Membership
import Projections

extension VolumeEvent {
  func phrase(in cluster: Cluster) -> String {
    switch self {
    case .moving(let transfer):
      let target = cluster.name(of: transfer.to)
      return transfer.isRestore
        ? "\(transfer.claim) is being restored on \(target)"
        : "\(transfer.claim) is being moved from \(transfer.from) to \(target)"
    case .advanced(let step): return step.phrase(in: cluster)
    case .placed(let placement):
      return placement.problem.isEmpty
        ? "\(placement.volume) is on \(placement.node)"
        : "\(placement.volume) stays on \(placement.node) (\(placement.problem))"
    case .backupBegun(let start):
      if start.isFrequent { return "PVCs with an interval of their own are saved" }
      return start.retried == nil ? "a backup of everything begins" : "some backups are caught up"
    case .backupEnded(let outcome):
      let running = outcome.unfinished.values.count(where: \.isRunning)
      let live = outcome.saved.count { $0.kind != .consistent }
      let problems = outcome.problems.sorted { $0.key < $1.key }.map { key, problem in
        "; not \(RoundOutcome.part(key)): \(problem)"
      }
      return "saved \(outcome.content)" + (live > 0 ? " (\(live) taken live)" : "")
        + problems.joined() + (running > 0 ? "; \(running) still running" : "")
    }
  }

  var fields: [(String, JSONValue)] {
    switch self {
    case .moving(let transfer):
      var snapshot: String?
      if case .backup(let id) = transfer.origin { snapshot = id }
      return [
        ("volume", .string(transfer.volume)), ("claim", .string(transfer.claim)),
        ("from", .string(transfer.from)), ("node", .string(transfer.to.description)),
        ("snapshot", .string(snapshot)),
      ] + (transfer.group == .missing ? [] : [("group", .string(hex(transfer.group.id)))])
    case .advanced(let step):
      return [
        ("group", .string(hex(step.group))), ("stage", .string(step.to.rawValue)),
        ("problem", .string(step.problem)),
      ]
    case .placed(let placement):
      return [
        ("volume", .string(placement.volume)), ("name", .string(placement.node)),
        ("after", .number(placement.after)), ("problem", .string(placement.problem)),
      ]
    case .backupBegun(let start):
      return [
        ("after", .number(start.after)), ("retry", .bool(start.retried != nil)),
        ("retried", .strings(start.retried ?? [])),
      ]
    case .backupEnded(let outcome):
      let running = outcome.unfinished.filter(\.value.isRunning).keys.sorted()
      let saved = outcome.saved.map { data -> (String, JSONValue) in
        (
          data.name,
          .object([("time", .string(data.time.rfc3339)), ("kind", .string(data.kind.rawValue))])
        )
      }
      return [
        ("after", .number(outcome.after)), ("saved", .object(saved)),
        ("problems", .object(Setting.list(outcome.problems).map { ($0.key, .string($0.value)) })),
      ] + (running.isEmpty ? [] : [("running", .strings(running))])
    }
  }
}

extension TransferStep {
  fileprivate func phrase(in cluster: Cluster) -> String {
    let transfers = cluster.setup.volumes.transfers.values.filter { $0.value.group.id == group }
    let claims = shortList(transfers.map(\.value.claim).sorted())
    if concernsOffer {
      return problem.isEmpty
        ? "the data of \(claims) is in place, and waits for a pod to start"
        : "the restore of \(claims) is being taken back (\(problem))"
    }
    return switch to {
    case .copying: "the data of \(claims) is being copied"
    case .stopping: "the pods of \(claims) are being stopped"
    case .installing: "the data of \(claims) is whole, and is being put in place"
    case .arrived: "the data of \(claims) is in place"
    case .failed: "the move or restore of \(claims) is given up (\(problem))"
    }
  }
}

extension VolumeState {
  func facts(in cluster: Cluster) -> [Fact] {
    func fact(_ volume: String, _ key: String, _ value: String, _ index: UInt64) -> Fact {
      Fact(path: "volumes.\(volume).\(key)", value: value, origin: .index(index))
    }
    let places = placements.map { fact($0, "node", $1.value.node, $1.index) }
    let ways = transfers.map { fact($0, "movingTo", cluster.name(of: $1.value.to), $1.index) }
    let backups = saved.filter { $0.key != SavedData.cluster }.map {
      fact($0, "backup", $1.value.time.rfc3339 + $1.value.kind.mark, $1.index)
    }
    return places + ways + backups
  }
}
