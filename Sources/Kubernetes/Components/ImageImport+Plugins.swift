// The standard CNI plugins, under their own names. A file that another program has put there stays.

import Membership
import NodeFiles
import Platform
import PodNetwork

extension ImageImport {
  private var pluginFolder: String { NetworkPlugins().programs }
  /// Has the archive's digest, and then the plugins that came from it.
  private var pluginNote: String { directory.containers + "/cni-plugins" }
  private var notedPlugins: [String] {
    FileSystem.text(of: pluginNote).split(separator: "\n").map(String.init)
  }

  var pluginArchive: Digest? { notedPlugins.first.flatMap { Digest($0) } }

  func installPlugins(from path: String, digest: Digest) async throws {
    let staging = pluginFolder + "/.muster-new"
    try directory.removeTree(staging)
    try directory.makeFolder(staging)
    try await ChildProcess.tool(["tar", "-xzf", path, "-C", staging, "--no-same-owner"], .patient)
    try await ChildProcess.tool(["sync", "--file-system", staging], .patient)
    // `loopback` is never removed, since muster's own network needs it, too.
    let missing = FileSystem.names(in: staging).filter { name in
      guard let file = FileStatus("\(staging)/\(name)"), name != "loopback" else { return false }
      return file.kind == .file && file.mode & 0o100 != 0
        && FileStatus("\(pluginFolder)/\(name)") == nil
    }
    func note(_ head: String) throws {
      try directory.write(Array(([head] + missing).joined(separator: "\n").utf8), to: pluginNote)
    }
    try note("unfinished")
    for name in missing { try directory.move("\(staging)/\(name)", to: "\(pluginFolder)/\(name)") }
    if FileStatus(pluginFolder + "/loopback") == nil, directory.exists(staging + "/loopback") {
      try directory.move(staging + "/loopback", to: pluginFolder + "/loopback")
    }
    try directory.removeTree(staging)
    try note("\(digest)")
  }

  func removePlugins() throws {
    for name in notedPlugins.dropFirst() { try directory.remove("\(pluginFolder)/\(name)") }
    try directory.remove(pluginNote)
  }
}
