// Compares replicas: whether they have the same history and the same state, or which one differs.

/// What several replicas report about their history at one index that all of them hold.
package struct ReplicaComparison: Sendable {
  /// The report of one replica. Without a hash, it did not answer.
  package struct ComparedReplica: Sendable {
    package var name: String
    package var last: UInt64?
    package var hash: String?
    /// The digests of its state at that index; nil if states are not compared.
    package var digests: [StateDigests.Entry]?
    package var problem: String?
    /// The index up to which it recomputed every hash; nil if it did not.
    package var verified: UInt64?
    /// The damage that it found in its log.
    package var damage: String?
    package init(
      name: String, last: UInt64? = nil, hash: String? = nil,
      digests: [StateDigests.Entry]? = nil, problem: String? = nil, verified: UInt64? = nil,
      damage: String? = nil
    ) {
      self.name = name
      self.last = last
      self.hash = hash
      self.digests = digests
      self.problem = problem
      self.verified = verified
      self.damage = damage
    }
  }
  /// The lowest of the replicas' last indexes.
  package var index: UInt64
  package var replicas: [ComparedReplica]
  /// Why states are not compared; nil if they are.
  package var obstacle: String?

  package init(index: UInt64, replicas: [ComparedReplica], obstacle: String? = nil) {
    self.index = index
    self.replicas = replicas
    self.obstacle = obstacle
  }

  /// The replicas that differ from the majority in their history, or else in their state; empty if
  /// all agree. Without a majority, all are listed.
  package var outliers: [String] {
    let byHash = Self.outliers(groups { $0.hash })
    return byHash.isEmpty ? Self.outliers(groups { $0.digests.map { "\($0)" } }) : byHash
  }

  /// Returns groups of replicas with equal values, the largest group first.
  private func groups(_ value: (ComparedReplica) -> String?) -> [[String]] {
    var names: [String: [String]] = [:]
    for replica in replicas {
      if let key = value(replica) { names[key, default: []].append(replica.name) }
    }
    return names.values.sorted { ($1.count, $0[0]) < ($0.count, $1[0]) }
  }

  private static func outliers(_ groups: [[String]]) -> [String] {
    guard groups.count > 1 else { return [] }
    return (groups[0].count > groups[1].count ? groups.dropFirst() : groups[...]).flatMap(\.self)
      .sorted()
  }

  /// Describes which replicas differ; nil if all agree.
  private static func difference(_ groups: [[String]]) -> String? {
    guard groups.count > 1 else { return nil }
    let odd = outliers(groups)
    if groups[0].count > groups[1].count {
      return "\(odd.joined(separator: " and ")) \(odd.count == 1 ? "differs" : "differ") from the "
        + "others"
    }
    if groups[0].count == 1 { return "no two replicas agree" }
    return groups.map { $0.joined(separator: " and ") }.joined(separator: " differ from ")
      + ", and there is no majority"
  }

  /// The result of recomputing all hashes on the replicas; nil if none did.
  package var chainsCheck: HistoryVerification.CheckResult? {
    let proven = replicas.filter { $0.verified != nil && $0.damage == nil }
    let damaged = replicas.compactMap { replica in
      replica.damage.map {
        "the log of \(replica.name) is damaged: \($0). Stop that node, then see what can be "
          + "done with: muster repair"
      }
    }
    let others = replicas.filter { $0.hash != nil && $0.verified == nil }.map { replica in
      "\(replica.name) compared what it has stored only: its version does not compute it anew"
    }
    guard !proven.isEmpty || !damaged.isEmpty else { return nil }
    let good = "every hash computed anew by " + proven.map(\.name).joined(separator: " ")
    return HistoryVerification.CheckResult(
      name: "chains", isGood: damaged.isEmpty ? (others.isEmpty ? true : nil) : false,
      words: (damaged + (proven.isEmpty ? [] : [good]) + others).joined(separator: "; "))
  }

  /// Whether the replicas have the same history.
  package var historyCheck: HistoryVerification.CheckResult {
    let answered = replicas.filter { $0.hash != nil }
    let silent = replicas.filter { $0.hash == nil }.map { replica in
      "\(replica.name) \(replica.problem ?? "did not answer")"
    }
    let difference = Self.difference(groups { $0.hash })
    let words =
      difference.map { "\($0) at index \(index)" }
      ?? "\(answered.count) of \(replicas.count) replicas have one history through index \(index): "
      + answered.map(\.name).joined(separator: " ")
    return HistoryVerification.CheckResult(
      name: "replicas", isGood: difference == nil ? (answered.count > 1 ? true : nil) : false,
      words: words + silent.map { "; " + $0 }.joined())
  }

  /// Whether the replicas have the same state. If it differs although the history is the same, a
  /// program is wrong, not a log. Nil if the histories differ or fewer than two replicas answered.
  package var statesCheck: HistoryVerification.CheckResult? {
    let compared = replicas.filter { $0.digests != nil }
    guard groups({ $0.hash }).count == 1, replicas.count(where: { $0.hash != nil }) > 1 else {
      return nil
    }
    if let obstacle {
      return HistoryVerification.CheckResult(
        name: "their states", isGood: nil, words: "not compared: \(obstacle)")
    }
    guard let difference = Self.difference(groups { $0.digests.map { "\($0)" } }) else {
      return HistoryVerification.CheckResult(
        name: "their states", isGood: true,
        words: "the same: " + compared.map(\.name).joined(separator: " "))
    }
    let names = compared.first?.digests?.map(\.name).filter { name in
      Set(compared.map { $0.digests?.first { $0.name == name }?.digest }).count > 1
    }
    return HistoryVerification.CheckResult(
      name: "their states", isGood: false,
      words: "\(difference) in \((names ?? []).joined(separator: " ")), although their events are "
        + "the same, which is a bug; muster replay on each says whose state does not match its log")
  }
}
