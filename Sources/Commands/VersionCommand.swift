import ArgumentParser
import Kubernetes
import NodeKit
import Projections

struct VersionCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "version",
    abstract: "Print the versions of the program, the event schema and the protocol between nodes.",
    discussion: "A program from a package also names the commit that it was built from.")

  @OptionGroup var agent: LocalAgent
  @Option(name: formatNames(), help: "How to print it.")
  var format = TextOrJSON.pretty

  @Flag(help: "Print the versions of the binaries and images that muster fetches.") var pins = false

  func run() throws {
    if pins {
      let list = PinList()
      return Terminal.out(
        try AnswerRenderer.text(list, pretty: list.pretty, format: format.rawValue))
    }
    switch format {
    case .pretty:
      let commit = Version.commit.map { "commit \($0)\n" } ?? ""
      Terminal.out(
        "muster \(Version.program)\nevent schema \(Version.eventFormat)\n"
          + "protocol \(Version.protocolNumber)\n"
          + "reads event schemas up to \(Version.newestEventFormat)\n\(commit)")
    case .json:
      let commit = Version.commit.map { "\"commit\":\"\($0)\"," } ?? ""
      Terminal.out(
        "{\(commit)\"eventSchema\":\(Version.eventFormat),"
          + "\"newestEventSchema\":\(Version.newestEventFormat),"
          + "\"protocol\":\(Version.protocolNumber),"
          + "\"schemaVersion\":1,\"version\":\"\(Version.program)\"}\n")
    }
  }
}

/// What `muster version --pins` prints.
private struct PinList: Encodable {
  struct Row: Encodable {
    var name: String
    var version: String
    var image: String?
    /// The pinned digest of the image.
    var sha256: String?
    /// The pinned patch of Kubernetes.
    var patch: String?
    /// Each file for both processors, with the file that has its SHA-256, and the pinned one.
    var files: [[String: String]]
  }

  let schemaVersion = 1
  let pins = Pin.allCases.map { pin in
    let version = pin.versions[0]
    let patch = pin == .kubernetes ? Pin.kubernetesPatch : nil
    let image = pin.repository.map { _ in pin.image(version) }
    let files = ["amd64", "arm64"].flatMap { Download.all(of: pin, patch ?? version, for: $0) }
    return Row(
      name: pin.rawValue, version: version, image: image, sha256: image.flatMap { Pin.digests[$0] },
      patch: patch,
      files: files.map {
        ["address": $0.address, "checksum": $0.checksum, "sha256": Pin.digests[$0.address]]
          .compactMapValues(\.self)
      })
  }

  var pretty: String {
    TextTable(
      header: ["NAME", "VERSION"], rows: pins.map { [$0.name, $0.image ?? $0.patch ?? $0.version] }
    )
    .render()
  }
}
