import Basics
import FoundationEssentials
import Membership
import NodeKit
import Platform

/// What muster's containerd is told about registries: their mirrors, CAs and passwords.
package struct RegistryFiles {
  let settings: [String: String]
  let files: SettingFiles

  static func root(in directory: DataDirectory) -> String {
    ComponentFile.root(in: directory) + "/registries"
  }

  /// Returns the values of some settings, by the hosts that their keys end in.
  private func values(_ prefix: String) -> [String: String] {
    settings.filter { $0.key.hasPrefix(prefix) }.reduce(into: [:]) {
      $0[String($1.key.dropFirst(prefix.count))] = $1.value
    }
  }

  /// The text of each registry's `hosts.toml`.
  var hostFiles: [String: String] {
    let mirrors = values(SettingKey.registry)
    let caFiles = values(SettingKey.registryCA).compactMapValues(SettingKey.fileDigest)
    func trust(_ host: Substring) -> String {
      caFiles[String(host)].map { "ca = \(quoted(files.path($0)))\n" } ?? ""
    }
    return Set(mirrors.keys).union(caFiles.keys).reduce(into: [:]) { texts, host in
      let blocks = (mirrors[host] ?? "").split(separator: ",").map { url in
        let parts = url.split(separator: "/")
        // Otherwise containerd appends another /v2.
        let hasAPIPath = parts.dropFirst(2).contains("v2")
        return "[host.\(quoted(url))]\ncapabilities = [\"pull\", \"resolve\"]\n"
          + (hasAPIPath ? "override_path = true\n" : "") + trust(parts.dropFirst().first ?? "")
      }
      texts[host] = trust(host[...]) + blocks.joined()
    }
  }

  /// Writes those files. containerd reads them at each pull.
  func write(in directory: DataDirectory) throws {
    let root = Self.root(in: directory)
    let texts = hostFiles
    for host in try PathReader.names(in: root) where texts[host] == nil {
      try directory.removeTree("\(root)/\(host)")
    }
    for (host, text) in texts {
      try directory.write(Array(text.utf8), to: "\(root)/\(host)/hosts.toml")
    }
  }

  /// Returns the passwords, as a part of containerd's configuration.
  func logins() throws -> String {
    try values(SettingKey.registryLogin).sorted { $0.key < $1.key }.map { host, value in
      guard let bytes = SettingKey.fileDigest(in: value).flatMap(files.read) else {
        throw Failure("the password of \(host) is missing; restart the agent to fetch it again")
      }
      let login = Data(bytes.prefix { $0 != UInt8(ascii: "\n") }).base64EncodedString()
      let server = host == "docker.io" ? "registry-1.docker.io" : host
      return #"[plugins."io.containerd.grpc.v1.cri".registry.configs.\#(quoted(server)).auth]"#
        + "\nauth = \(quoted(login))\n"
    }.joined()
  }

  /// Returns the file that the cluster keeps for an operator's `USER:PASSWORD`. The log has its
  /// digest, so a random line keeps others from guessing the password by that.
  package static func file(ofLogin login: String, salt: [UInt8]) -> [UInt8] {
    Array("\(login)\n\(hex(salt))\n".utf8)
  }
}
