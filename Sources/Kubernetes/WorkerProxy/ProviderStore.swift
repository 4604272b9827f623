// Reads and writes provider.yaml in the data directory without following symbolic links: whoever
// may write there could otherwise lead an agent that runs as root to other files.

package import Basics
import Glibc
import Membership
package import NodeKit
import Platform

/// Reads and writes the files of a worker's proxy.
package struct ProviderStore {
  let directory: DataDirectory

  package init(_ directory: DataDirectory) { self.directory = directory }

  /// Returns the content of a file, cut off a little above the size limit; nil if it does not
  /// exist.
  static func read(_ file: String) throws(Failure) -> [UInt8]? {
    let handle = open(file, O_RDONLY | O_CLOEXEC | O_NONBLOCK)
    guard handle >= 0 else {
      if errno == ENOENT { return nil }
      throw .system("read", file)
    }
    defer { close(handle) }
    guard FileStatus(descriptor: handle)?.kind == .file else {
      throw Failure("cannot read \(file): it is not a plain file", .damaged)
    }
    guard let bytes = FileSystem.read(handle, limit: YAMLDocument.limit) else {
      throw .system("read", file)
    }
    return bytes
  }

  /// Writes the list to provider.yaml if it changed.
  /// - Returns: whether the file was changed.
  @discardableResult
  package func write(_ servers: [Address]) throws -> Bool {
    try refuseLinks()
    let oldText = try directory.read(directory.provider)
    let text = try ProviderWriter.text(servers, replacing: oldText, file: directory.provider)
    if text != oldText { try directory.write(text, to: directory.provider) }
    try writeEntry()
    return text != oldText
  }

  /// Takes all servers out of provider.yaml, because they are gone for good.
  package func removeServers() throws {
    try refuseLinks()
    guard let oldText = try directory.read(directory.provider) else { return }
    guard let text = ProviderWriter.withoutServers(oldText) else {
      return try directory.remove(directory.provider)
    }
    if text != oldText { try directory.write(text, to: directory.provider) }
  }

  /// Writes a traefik.yaml for operators who run traefik on the same directory, unless there is
  /// one.
  private func writeEntry() throws {
    let file = directory.path + "/args/traefik/traefik.yaml"
    guard !directory.exists(file) else { return }
    let text = """
      entryPoints:
        apiserver:
          address: ":16443"
      providers:
        file:
          filename: \(directory.provider)
          watch: true

      """
    try directory.write(Array(text.utf8), to: file)
  }

  /// - Throws: `Failure` if a part of the path is a symbolic link.
  private func refuseLinks() throws(Failure) {
    for path in ["/args", "/args/traefik", "/args/traefik/provider.yaml"] {
      guard FileStatus(directory.path + path)?.kind == .link else { continue }
      throw Failure(
        "cannot write \(directory.provider): \(directory.path)\(path) is a symbolic link, and "
          + "links are not followed out of the data dir; put the file itself there")
    }
  }
}
