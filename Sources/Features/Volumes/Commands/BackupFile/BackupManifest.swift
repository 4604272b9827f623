// What a backup has, and which files of a data directory belong in one.

import FoundationEssentials
import NodeKit
import Platform

/// The names of the parts that are no files of the data directory.
enum BackupPart {
  /// A `BackupManifest` as JSON.
  static let manifest = "manifest"
  /// What `muster export` writes.
  static let history = "history"
  /// What `muster datastore export` writes.
  static let objects = "objects"
}

struct BackupManifest: Codable {
  /// The node that took the backup.
  var node: NodeFile
  /// RFC 3339.
  var time: String
  /// The last event of the history.
  var index: UInt64
  var controlPlane: [Succession.FormerMember]
  var hasDatastore: Bool
  /// False also for a datastore that waits for its objects.
  var hasObjects: Bool
  var files: [SavedFile]
  /// Why changes from before `time` may be missing; nil if none is.
  var doubt: String?
  /// The oldest release among the API servers that muster ran; nil if it ran none.
  var kubernetes: String?
  /// The datastore's limit in the history, in bytes; nil in a backup of 0.2.0.
  var datastoreLimit: Int?
}

/// A file of the data directory in a backup.
struct SavedFile: Codable {
  /// Its path in the data directory, and the name of its part.
  var name: String
  var isExecutable: Bool

  static let options = "agent.yaml"
  /// The files and directories that are backed up. The node's key lets workers trust a restored
  /// node.
  private static let roots = [
    "kubernetes", "identity/node.key", "identity/node.crt", "kubeconfig", options, "args",
    "hooks.d", "fence", "bundle", "metrics-token", "backup.key", "components/state.json",
  ]

  /// Whether a restore may write this name.
  var isValid: Bool {
    !name.utf8.split(separator: UInt8(ascii: "/")).contains { $0.elementsEqual("..".utf8) }
      && Self.roots.contains { name == $0 || name.utf8.starts(with: ($0 + "/").utf8) }
  }

  /// Returns the files to back up, with their paths. A link to a file stands for its content.
  /// - Parameter options: the file that the agent reads instead of `agent.yaml`.
  static func all(
    in directory: DataDirectory, options: String?, report: (String) -> Void
  ) throws -> [(file: SavedFile, path: String)] {
    var found: [(file: SavedFile, path: String)] = []
    var names = roots[...]
    while let name = names.popFirst() {
      let path = (name == Self.options ? options : nil) ?? "\(directory.path)/\(name)"
      guard let own = FileStatus(path), !name.hasSuffix(".tmp") else { continue }
      let target = FileStatus(path, followingLinks: true) ?? own
      if target.kind == .file {
        found.append((SavedFile(name: name, isExecutable: target.mode & 0o111 != 0), path))
      } else if own.kind == .directory || target.kind == .directory && roots.contains(name) {
        let content = try FileManager.default.contentsOfDirectory(atPath: path + "/")
        names += content.sorted().map { "\(name)/\($0)" }
      } else {
        report("warning: \(path) is left out: it is no file, directory or link to a file")
      }
    }
    do {
      if try !PathReader.names(in: directory.images).isEmpty {
        report("note: the archives in \(directory.images) are left out; keep your own copy of them")
      }
    } catch {
      report("warning: any archives of images are left out, and muster \(error)")
    }
    return found
  }
}
