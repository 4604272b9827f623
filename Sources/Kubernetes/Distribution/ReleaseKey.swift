import Basics
import Membership
import Platform

/// The public key that signs muster's releases, as `install.sh` has left it on this machine.
package struct ReleaseKey: Sendable {
  /// With apt, and with the tar file.
  private static let places = ["/etc/apt/keyrings/muster.gpg", "/usr/local/etc/muster.gpg"]

  let path: String

  /// Returns nil if this machine has none.
  package static func installed() async throws -> ReleaseKey? {
    for path in places where try await LocalMachine.status(of: path) != nil {
      return ReleaseKey(path: path)
    }
    return nil
  }

  /// Throws unless the checksums beside a file are signed with this key, and have the file's.
  package func verify(_ file: PackageFile) async throws {
    func refusal(_ reason: String) -> Failure {
      Failure(
        escapedForDisplay("nothing was changed: \(reason). For your own build, add --unsigned"),
        .refused)
    }
    let sums = "\(FileSystem.parent(of: file.path))/SHA256SUMS-\(file.architecture)"
    guard let text = try await LocalMachine.text(of: sums),
      try await LocalMachine.status(of: sums + ".asc") != nil
    else { throw refusal("\(file.path) needs its release's \(sums) and \(sums).asc") }
    guard let gpgv = LocalMachine.find("gpgv") else {
      throw Failure("nothing was changed: the signature needs gpgv. Install it", .refused)
    }
    let check = try await LocalMachine.attempt([gpgv, "--keyring", path, "--", sums + ".asc", sums])
    guard check.code == 0 else { throw refusal("the key \(path) has not signed \(sums)") }
    let line = try await LocalMachine.run(["sha256sum", "--zero", "--", file.path], .longTimeout)
    let name = file.format.fileName(version: file.version, architecture: file.architecture)
    guard text.split(separator: "\n").contains("\(line.prefix(64))  \(name)") else {
      throw refusal("\(file.path) does not have the signed checksum")
    }
  }
}
