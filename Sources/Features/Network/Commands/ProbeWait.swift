import NodeKit
import Platform
import Projections

/// Waits at the end of `init` and `join` until the node has tried a pod.
struct ProbeWait {
  let agent: LocalAgent
  let limit: Duration

  /// A failure is reported once it has lasted for some seconds already. A node that has just begun
  /// gets this much more, in which it may take the tunnel.
  private static let gracePeriod = Duration.seconds(15)

  /// Returns why no pod can work here; nil if one does, or if the node has no probes.
  func obstacle() async throws -> String? {
    let deadline = Deadline(after: limit)
    var graceDeadline: Deadline?
    var hasSpoken = false
    while !deadline.hasPassed {
      let answer: ComponentsAnswer
      do { answer = try await agent.client.call(API.components.with(.brief)) } catch let error
        as APIError
      {
        // Any other refusal says that muster runs no Kubernetes here.
        guard error.code == .starting else { return nil }
        try await Task.sleep(for: .milliseconds(100))
        continue
      }
      guard let probes = answer.probes, probes.isPending || !probes.failures.isEmpty else {
        return nil
      }
      if !exchange(&hasSpoken, with: true) { Terminal.note("try a pod") }
      let isStarting = answer.components.contains { $0.state == .starting }
      let ofProbe =
        probes.failures.first ?? answer.conditions?.first { $0.isOne(of: .networkProbe) }
      let alert = ofProbe ?? (isStarting ? nil : answer.alerts(on: "this node").first)
      graceDeadline = alert == nil ? nil : graceDeadline ?? Deadline(after: Self.gracePeriod)
      if let alert, graceDeadline?.hasPassed == true { return "\(alert.text)\nnext: \(alert.fix)" }
      try await Task.sleep(for: .milliseconds(100))
    }
    return "no pod could be tried here yet. The agent goes on\nnext: muster doctor"
  }
}
