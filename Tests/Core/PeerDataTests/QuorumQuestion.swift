import Raft

/// The voters that a `committed` or `vote` directive asks about.
struct QuorumQuestion {
  private let configuration: Configuration
  /// The voters of both halves, in order of first mention.
  private var voters: [PeerID] = []

  init(_ arguments: inout ArgumentReader) throws {
    let incoming = try arguments.list("cfg") { PeerID($0) }
    let outgoing = try arguments.list("cfgj") { $0 == "zero" ? 0 : PeerID($0) }.filter { $0 != 0 }
    configuration = Configuration(voters: incoming.sorted(), outgoing: outgoing.sorted())
    for id in incoming + outgoing where !voters.contains(id) { voters.append(id) }
  }

  func committed(_ arguments: inout ArgumentReader) throws -> String {
    let acked = try inputs("idx", &arguments) { Index($0) }
    return Renderer.chart(voters.sorted(), acked: acked)
      + Renderer.index(Quorum.committed(configuration) { acked[$0] })
  }

  func vote(_ arguments: inout ArgumentReader) throws -> String {
    let votes = try inputs("votes", &arguments) { ["y": true, "n": false][$0] }
    return Renderer.vote(Quorum.vote(configuration) { votes[$0] })
  }

  /// Pairs the values of `key` with the voters. A voter with `_` has not responded.
  private func inputs<Value>(
    _ key: String, _ arguments: inout ArgumentReader, _ parse: (String) -> Value?
  ) throws -> [PeerID: Value] {
    let values: [Value?] = try arguments.list(key) {
      $0 == "_" ? .some(nil) : parse($0).map(Optional.some)
    }
    guard values.count == voters.count else { throw TraceError("\(key) needs a value per voter") }
    return Dictionary(uniqueKeysWithValues: zip(voters, values)).compactMapValues { $0 }
  }
}
