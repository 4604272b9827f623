// The standard CNI plugins, under their own names. A file that another program has put there stays.

import Basics
import Membership
import NodeKit
import Platform
import PodNetwork

extension ImageImport {
  private var pluginDirectory: String { NetworkPlugins().programs }
  /// Has the tarball's digest, and then the plugins that came from it.
  private var pluginNote: String { directory.containers + "/cni-plugins" }
  private func notedPlugins() throws -> [String] {
    (try PathReader.text(of: pluginNote) ?? "").split(separator: "\n").map(String.init)
  }

  var pluginTarball: Digest? {
    get throws { try notedPlugins().first.flatMap { Digest($0) } }
  }

  func installPlugins(from path: String, digest: Digest) async throws {
    let staging = pluginDirectory + "/.muster-new"
    try await LocalMachine.change(staging) {
      try directory.removeTree($0)
      try directory.makeDirectory($0)
    }
    try await LocalMachine.run(
      ["tar", "-xzf", path, "-C", staging, "--no-same-owner"], .longTimeout)
    try await LocalMachine.run(["sync", "--file-system", staging], .longTimeout)
    // The earlier ones go only now that their successors are whole.
    try await removePlugins()
    try await LocalMachine.change(staging) { try movePlugins(from: $0, digest: digest) }
  }

  private func movePlugins(from staging: String, digest: Digest) throws {
    let pluginDirectory = FileSystem.parent(of: staging)
    // `loopback` is never removed, since muster's own network needs it, too.
    let missing = try PathReader.names(in: staging).filter { name in
      guard let file = try PathReader.status(of: "\(staging)/\(name)"), name != "loopback" else {
        return false
      }
      return try file.kind == .file && file.mode & 0o100 != 0
        && !PathReader.exists("\(pluginDirectory)/\(name)")
    }
    func note(_ head: String) throws {
      try directory.write(Array(([head] + missing).joined(separator: "\n").utf8), to: pluginNote)
    }
    try note("unfinished")
    for name in missing {
      try directory.move("\(staging)/\(name)", to: "\(pluginDirectory)/\(name)")
    }
    if try PathReader.status(of: pluginDirectory + "/loopback") == nil,
      directory.exists(staging + "/loopback")
    {
      try directory.move(staging + "/loopback", to: pluginDirectory + "/loopback")
    }
    try directory.removeTree(staging)
    try note("\(digest)")
  }

  func removePlugins() async throws {
    for name in try notedPlugins().dropFirst() {
      try await LocalMachine.remove("\(pluginDirectory)/\(name)")
    }
    try directory.remove(pluginNote)
  }
}
