import Fakes
import Membership
import NodeKit
import Platform
import Projections
import Testing

@testable import Kubernetes
@testable import PodNetwork

@Suite("Systems other than Debian, with stand-ins for their programs", .timeLimit(.minutes(5)))
final class OtherSystemTests: Sendable {
  private let directory = ComponentNode.temporary().directory

  deinit { try? directory.removeTree(directory.path) }

  private func networkObstacle(on machine: FakeMachine, needsIptables: Bool = true) async throws
    -> String?
  {
    var plugins = NetworkPlugins()
    plugins.source = ""
    plugins.configurations = directory.path + "/none"
    return try await machine.use {
      try await NodeNetwork.obstacle(plugins, needsIptables: needsIptables, in: directory)
    }
  }

  /// Returns a machine with dnf, on which iptables fails with some words.
  private func rocky(iptables complaint: String, missing: Set<String> = ["apt-get"]) -> FakeMachine
  {
    FakeMachine(missing: missing) { words, _ in
      words.contains("iptables") ? ProgramOutput(.exited(4), errors: complaint) : .init(.exited(0))
    }
  }

  @Test("Advice names the system's own package manager and packages")
  func packages() async throws {
    var machine = rocky(iptables: "", missing: ["apt-get", "ip", "iptables"])
    #expect(
      try await networkObstacle(on: machine)?.hasSuffix("dnf install iproute iptables-nft") == true)
    machine = rocky(iptables: "", missing: ["ip", "iptables"])
    #expect(
      try await networkObstacle(on: machine)?.hasSuffix("apt-get install iproute2 iptables") == true
    )
  }

  @Test(
    "A kernel without the extensions of iptables is refused unless the mode is nftables")
  func extensions() async throws {
    let lacking = rocky(
      iptables: "Warning: Extension comment revision 0 not supported, missing kernel module?")
    #expect(
      try await networkObstacle(on: lacking)?.contains("dnf install kernel-modules-extra") == true)
    #expect(try await networkObstacle(on: lacking, needsIptables: false) == nil)
    // No other error is taken for that.
    let words = await failure {
      _ = try await networkObstacle(on: rocky(iptables: "out of memory"))
    }
    #expect(words == "iptables: out of memory")
    #expect(try await networkObstacle(on: FakeMachine { _, _ in .init(.exited(0)) }) == nil)
  }

  /// Stands in for a curl that AppArmor keeps from all files, and ends each download after 4,000
  /// bytes. Its arguments are the mirror's directory, and then curl's.
  private static let confinedCurl = """
    mirror=$1; offset=0
    [ -p /dev/stdout ] || exit 23
    while shift && [ $# -gt 0 ]; do
      case $1 in
        -o | --output | /* | file:*) exit 23 ;;
        --continue-at) offset=$2 ;;
        --url) file=$mirror/${2#http://mirror.invalid/} ;;
      esac
    done
    tail -c +$((offset + 1)) "$file" | head -c 4000
    [ "$(wc -c <"$file")" -le $((offset + 4000)) ] || exit 18
    """

  @Test(
    "A program is fetched without a file for curl to open, and without the program sync",
    arguments: [true, false])
  func download(fromDirectory: Bool) async throws {
    let mirror = directory.path + "/mirror"
    let file = Download.all(of: .runc, "1.4.4", for: "amd64")[0]
    let bytes = (0..<10_000).map { UInt8($0 % 251) }
    try directory.write(bytes, to: "\(mirror)/\(file.address)")
    let digest = try #require(try ChunkedFile.digest(of: "\(mirror)/\(file.address)"))
    try directory.write(Array("\(digest)".utf8), to: "\(mirror)/\(file.checksum)")
    let source = try ProgramSource(
      fromDirectory ? mirror : "http://mirror.invalid", into: ProgramStore(directory))
    let ready = source.staging + "/programs"
    try directory.makeDirectory(ready)
    let machine = FakeMachine { words, options in
      #expect(words[0] != "sync")
      let script = ["sh", "-c", Self.confinedCurl, "sh", mirror] + words.dropFirst()
      return await SystemAccess().run(words[0] == "curl" ? script : words, options)
    }
    _ = try await machine.use {
      try await source.get([[file]], of: 1, like: nil, to: ready) { _ in }
    }
    #expect(try directory.read(ready + "/runc") == bytes)
  }

  @Test("A download that cannot be written ends, and names the file")
  func unwritable() async throws {
    let source = try ProgramSource("http://mirror.invalid", into: ProgramStore(directory))
    let endless = FakeMachine { _, options in await SystemAccess().run(["yes"], options) }
    let words = await failure {
      _ = try await endless.use {
        try await source.transfer("runc", to: directory.path + "/no/runc")
      }
    }
    #expect(words.hasSuffix("/no/runc: No such file or directory"))
  }
}
