import Basics
import Membership
package import NodeKit
import Platform

/// The private keys of this node. It has two while the log does not have the newer one, so that a
/// rotation without a quorum cuts nobody off.
package struct WireGuardKeys: Sendable {
  private struct Key: Codable, Equatable {
    /// The setting `network.key-generation` when it was made.
    var generation: String?
    var privateKey: String
    var publicKey: String
  }

  private let directory: DataDirectory

  package init(_ directory: DataDirectory) { self.directory = directory }

  private var path: String { directory.components + "/wireguard.json" }

  private func load() throws -> [Key] {
    // A damaged file is as good as none: the node makes a new key.
    let keys = try directory.read(path).flatMap { try? JSON.decode([Key].self, $0) } ?? []
    return keys.filter { NodeEncryption.isKey($0.privateKey) && NodeEncryption.isKey($0.publicKey) }
  }

  /// Returns the public key that the log should have, after making it if necessary.
  /// - Parameter inUse: the one that the log has. All others are deleted.
  package func publicKey(of generation: String?, beside inUse: String?) async throws -> String {
    let stored = try load()
    let newest: Key
    if let last = stored.last, last.generation == generation {
      newest = last
    } else {
      let secret = try await Self.key(from: "genkey")
      newest = Key(
        generation: generation, privateKey: secret,
        publicKey: try await Self.key(from: "pubkey", input: secret + "\n"))
    }
    let kept = stored.filter { $0.publicKey == inUse && $0 != newest } + [newest]
    if kept != stored { try directory.write(try JSON.encode(kept), to: path) }
    return newest.publicKey
  }

  func privateKey(for publicKey: String) throws -> String? {
    try load().first { $0.publicKey == publicKey }?.privateKey
  }

  func remove() throws { if directory.exists(path) { try directory.remove(path) } }

  private static func key(from command: String, input: String = "") async throws -> String {
    let text = try await LocalMachine.run(["wg", command], .init(input: input))
    guard let key = text.split(separator: "\n").first(where: NodeEncryption.isKey) else {
      throw Failure("`wg \(command)` prints no key")
    }
    return String(key)
  }
}
