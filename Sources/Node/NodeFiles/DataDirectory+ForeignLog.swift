import EventLog
import Membership

extension DataDirectory {
  /// Returns a description of the log's owner if that is another node; nil if it is this node or
  /// unknown.
  package func foreignLogDescription(for file: NodeFile) -> String? {
    guard let owner = try? EventLog.identity(of: log) else { return nil }
    let (cluster, node) = (ClusterID(owner.cluster), NodeID(owner.node))
    guard cluster != file.clusterID || node != file.nodeID else { return nil }
    return "the log in \(log) belongs to node \(node) of cluster \(cluster), but this is node "
      + "\(file.node) of cluster \(file.cluster)"
  }
}
