import Basics
package import Platform

/// The keys of backups in a data directory: its own, and those that former servers have handed
/// over. A backup has the CA's key, so only a server may keep them.
package struct BackupKeyFiles: Sendable {
  /// The largest key that a server takes, in bytes.
  package static let sizeLimit: Int = 64 << 10
  /// How many keys a server takes from one node.
  private static let countLimit = 32

  private let directory: DataDirectory

  package init(_ directory: DataDirectory) { self.directory = directory }

  private var handedOver: String { directory.path + "/backup-keys" }

  /// The files that exist. A restore sets the backup's key aside if the node has another.
  package var paths: [String] {
    get throws(Failure) {
      let own = [directory.backupKey, directory.retiredData + "/restored/backup.key"]
      return try own.filter(directory.exists)
        + PathReader.names(in: handedOver).sorted().map { "\(handedOver)/\($0)" }
    }
  }

  /// Returns the keys by their paths. A link has none, since deleting it loses nothing.
  package func keys() throws(Failure) -> [String: [UInt8]] {
    var keys: [String: [UInt8]] = [:]
    for path in try paths where FileStatus(path)?.kind == .file {
      keys[path] = try directory.read(path)
    }
    return keys
  }

  /// Stores another node's key, unless it is here already. It never becomes this node's own key,
  /// or a worker could choose that.
  package func keep(_ key: [UInt8], of node: String) throws(Failure) {
    if try !keys().values.contains(key) { try setAside(key, of: node) }
  }

  /// Stores a key beside those that were handed over.
  package func setAside(_ key: [UInt8], of node: String) throws(Failure) {
    let places = (1...Self.countLimit).map { "\(handedOver)/\(node).\($0).key" }
    guard let path = places.first(where: { !directory.exists($0) }) else {
      throw Failure("\(handedOver) has \(places.count) keys of \(node). Move some away", .refused)
    }
    try directory.write(key, to: path)
  }

  /// Deletes all of them.
  package func remove() throws(Failure) {
    for path in try paths { try directory.remove(path) }
  }
}
