// The readable part of a damaged log: the events before the damage.

package import EventLog
package import Membership
package import Raft

/// The history in a damaged log, up to the last index that another process could read.
package struct DamagedSource: HistorySource {
  private let log: DamagedLog?
  package let name: String
  package let lastIndex: UInt64
  package var firstIndex: UInt64 { 1 }
  package var baseTerm: UInt64 { 0 }
  package var redaction: String? { nil }
  package var cluster: ClusterID { ClusterID(log?.identity.cluster ?? 0) }
  package var node: NodeID { NodeID(log?.identity.node ?? 0) }

  /// - Parameters:
  ///   - directory: the log's directory.
  ///   - last: the last readable index. If it is 0, the log is not opened.
  package init(_ directory: String, through last: UInt64, name: String) throws(LogError) {
    log = last == 0 ? nil : try DamagedLog(directory: directory)
    lastIndex = last
    self.name = name
  }

  package func forEach(
    from first: UInt64, through last: UInt64, _ body: (Entry, ChainHash) throws -> Bool
  ) throws {
    try log?.forEach(from: first, through: min(last, lastIndex), body)
  }

  package func chainHash(at index: UInt64) throws -> ChainHash? {
    index <= lastIndex ? try log?.chainHash(at: index) : nil
  }

  /// Stored states only save time, so a damaged log does without them.
  package func storedStateIndex(atOrBefore index: UInt64) throws -> UInt64? { nil }
  package func checkpoint(atOrBefore index: UInt64) throws -> Cluster? { nil }
  package func newestState() throws -> Cluster? { nil }
}
