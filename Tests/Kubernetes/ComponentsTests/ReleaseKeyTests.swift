import Foundation
import Platform
import Testing

@testable import Kubernetes

@Suite(.enabled(if: ["gpg", "gpgv"].allSatisfy { LocalMachine.find($0) != nil }, "needs gpg"))
struct ReleaseKeyTests {
  /// Signs a release with the key `ours`, as tools/release/sign does.
  private static let release = """
    export GNUPGHOME=$PWD; trap 'gpgconf --kill gpg-agent' EXIT
    for name in ours theirs; do
      gpg --batch --passphrase '' --quick-generate-key $name ed25519 sign never
    done
    gpg --export ours >muster.gpg
    file=muster-0.9.0-linux-amd64.tar.gz
    sign() { gpg --yes --local-user $1 --armor --detach-sign SHA256SUMS-amd64; }
    echo good >$file; sha256sum $file >SHA256SUMS-amd64; sign ours
    """

  @Test(
    "A file passes only with a checksum that the machine's key has signed",
    arguments: [
      ("", ""), ("echo bad >$file", "does not have the signed checksum"),
      ("echo bad >$file; sha256sum $file >SHA256SUMS-amd64", "has not signed"),
      ("sign theirs", "has not signed"), ("rm SHA256SUMS-amd64.asc", "needs its release's"),
    ])
  func verification(change: String, reason: String) async throws {
    let base = FileManager.default.temporaryDirectory.path + "/" + UUID().uuidString.prefix(8)
    defer { try? FileManager.default.removeItem(atPath: base) }
    let script = "mkdir -m 700 \(base); cd \(base)\n\(Self.release)\n\(change)"
    try await LocalMachine.run(["sh", "-ec", script], .longTimeout)
    let key = ReleaseKey(path: base + "/muster.gpg")
    let file = try await PackageFile(at: base + "/muster-0.9.0-linux-amd64.tar.gz")
    guard !reason.isEmpty else { return try await key.verify(file) }
    let failure = await #expect(throws: Failure.self) { try await key.verify(file) }
    #expect(failure?.message.contains(reason) == true)
  }
}
