// The rules for new events about trouble.

package import Basics

extension Cluster {
  /// Whether every control-plane node reads the events about trouble. From then on, a log without
  /// such events means that nothing was wrong.
  package var recordsTrouble: Bool {
    eventFormat >= Self.troubleFormat
      || !controlPlane.contains { $0.record.reported.precedes(Trouble.firstRelease) }
  }

  private static let troubleFormat = EventType.troubleBegan.format ?? EventType.newestFormat

  /// Returns the event that brings the log in line with a request; nil if none is needed.
  package func troubleEvent(for request: TroubleEvent, at time: Timestamp) -> TroubleEvent? {
    var trouble = request.trouble
    let open = troubles[trouble.key]?.trouble
    trouble.isPlanned = isPlanned(trouble, at: time)
    let allowance = troubles.allowance(for: trouble, at: time)
    if allowance <= 0 { trouble.isSummary = true }
    switch (request, open) {
    case (.began, nil): return .began(trouble)
    case (.began, let open?):
      let hasChanged =
        !open.isSummary && (open.fitness, open.node) != (trouble.fitness, trouble.node)
      guard hasChanged || open.isPlanned && !trouble.isPlanned else { return nil }
      trouble.since = open.since
      if open.isSummary { trouble.isSummary = true }
      return .began(trouble)
    case (.ended(_, let end), let open?): return .ended(open, at: max(end, open.since))
    case (.ended(_, let end), nil):
      return trouble.isNote && allowance >= 0 ? .ended(trouble, at: end) : nil
    }
  }

  /// Returns what the log has room for, of all that fails now. A dead site stays dead while there
  /// is no API, since no server can see its pods.
  package func recordable(_ failing: [Trouble], at time: Timestamp) -> [Trouble] {
    let sites = troubles.open.map(\.trouble).filter { $0.key.condition == Trouble.site }
    // The API's own trouble ends a little later, so the servers have the time to list the pods.
    let lacksAPI = troubles[.init(Trouble.api, of: Trouble.wholeCluster)] != nil
    let isBlind =
      !sites.isEmpty && (lacksAPI || !Verdict(self, Observation(recorded: self)).servesAPI)
    let marked = (isBlind ? failing + sites : failing).map { trouble in
      var marked = trouble
      marked.isPlanned = isPlanned(trouble, at: time)
      return marked
    }
    return troubles.limited(marked, at: time)
  }

  /// Unlike other new events, these do not wait until each node has told this leader what it reads:
  /// the trouble may be that it is silent. Every node that gets a link reads them.
  func record(_ request: TroubleEvent, _ context: DecisionContext) -> Decision {
    let event = troubleEvent(for: request, at: context.clock)
    return event.map { context.accepted(.trouble($0)) } ?? already(lastIndex)
  }
}
