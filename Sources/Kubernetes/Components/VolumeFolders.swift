package import AgentAPI
import Glibc
package import Membership
package import NodeFiles
import Platform

/// The folders of this node's volumes. They outlast its cluster, and the package.
package struct VolumeFolders: Sendable {
  private let directory: DataDirectory
  /// How long a deleted volume stays in the trash.
  private static let keptSeconds: Int64 = 7 * 86_400

  package init(_ directory: DataDirectory) { self.directory = directory.canonical }

  private var trash: String { directory.volumes + "/trash" }

  /// Returns the path of the folder afterwards; an empty one if there is none.
  package func perform(_ request: VolumeRequest, at now: Timestamp) throws -> String {
    guard request.name.hasPrefix("pvc-"), (5...64).contains(request.name.utf8.count),
      request.name.dropFirst(4).allSatisfy({ $0.isASCII && $0.isHexDigit || $0 == "-" })
    else { throw Failure("\(quoted(request.name)) is no name of a volume", .usage) }
    let path = "\(directory.volumes)/\(request.name)"
    switch request.action {
    case .make:
      try directory.makeFolder(path)
      // Any user of the pod may write. Only root passes the folder above.
      guard chmod(path, 0o777) == 0 else { throw Failure.system("open up", path) }
    case .trash where directory.exists(path):
      try directory.makeFolder(trash)
      guard rename(path, "\(trash)/\(request.name).\(now.milliseconds / 1000)") == 0 else {
        throw Failure.system("move to the trash", path)
      }
    case .trash, .find: break
    }
    return directory.exists(path) ? path : ""
  }

  /// Deletes what has been in the trash for a week.
  package func emptyTrash(at now: Timestamp) async throws {
    for name in FileSystem.names(in: trash) {
      guard let since = name.split(separator: ".").dropFirst().last.flatMap({ Int64($0) }),
        since < now.milliseconds / 1000 - Self.keptSeconds
      else { continue }
      try await ChildProcess.tool(
        ["rm", "-rf", "--one-file-system", "\(trash)/\(name)"], .init(limit: .seconds(3600)))
    }
  }
}
