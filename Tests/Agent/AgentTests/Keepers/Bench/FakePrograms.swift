import Basics
import Fakes
import Foundation
import Membership
import Platform
import Testing

@testable import VolumesFeature

/// One run of a program on a `FakeMachine`. A program that is missing here fails its test.
struct FakePrograms {
  let machine: FakeMachine
  let words: [String]
  let options: ProgramOptions

  var input: String { String(decoding: options.input, as: UTF8.self) }
  var lines: [String] { input.split(separator: "\n").map(String.init) }
  private var name: String { String(words[0].split(separator: "/").last ?? "") }
  private var last: String { machine.path(words.last ?? "") }
  private var operands: [String] { words.drop { $0 != "--" }.dropFirst().map(machine.path) }

  var onlyReads: Bool {
    if name == "curl" { return !input.contains("data-raw") }
    return ["du", "stat"].contains(name)
      || words.contains {
        ["genkey", "pubkey", "show", "list", "-S", "--terse", "--help"].contains($0)
      }
  }

  subscript(fact: String) -> String? {
    get { machine.facts.value[fact] }
    nonmutating set { machine.facts.withLock { $0[fact] = newValue } }
  }

  /// Returns the facts of a kind, by the rest of their names.
  func facts(_ kind: String) -> [(name: String, value: String)] {
    machine.facts.value.filter { $0.key.hasPrefix(kind + " ") }.map {
      (String($0.dropFirst(kind.count + 1)), $1)
    }
  }

  func run() async -> ProgramOutput {
    if options.inputPipe != nil, name == "exe" { return await receiveDirectory() }
    if options.inputPipe != nil { return await SystemAccess().run(words, options) }
    options.onStart(0)
    // The watchdog of a pause.
    if name == "sh", !words.contains(where: { $0.contains("find -H") }) {
      try? await Task.sleep(for: options.limit)
    }
    do { return ProgramOutput(.exited(0), text: try answer()) } catch {
      return ProgramOutput(.exited(1), errors: "\(error)\n")
    }
  }

  private func answer() throws -> String {
    if let complaint = self["\(name) says"] { throw Failure(complaint) }
    if options.variables["RESTIC_REPOSITORY"] != nil { return try restic() }
    switch name {
    case "ip", "bridge": return try ip()
    case "nft" where words.last == "firewalld": return self["firewalld"] ?? ""
    case "nft": return try nft()
    case "firewall-cmd": self["firewall-cmd \(words.last ?? "")"] = ""
    case "iptables", "iptables-restore": return try iptables()
    case "curl":
      if let answer = self["receiver answers"] { return answer }
      if !onlyReads { self["message"] = "delivered" }
      return "HTTP/1.1 200 OK\r\n\r\n"
    case "wg": return try wg()
    case "ctr": return ctr()
    case "tar": return try tar()
    case "du": return operands.map { "3000000\t\($0)\n" }.joined()
    case "exe" where words[1] == "digest-folder":
      return hex(Array(machine.text(of: last + "/row").utf8))
    case "exe" where words[1] == "copy-folder":
      let copy = try JSON.decode(DirectoryCopy.self, Array(words[2].utf8))
      self["copied while"] = machine.text(of: FakeNode.freezer)
      try machine.write(machine.text(of: copy.from + "/row"), to: copy.to + "/row")
      return #"{"files": 0, "bytes": 0}"#
    case "exe": try machine.write("objects", to: "/data/" + words[2])
    case "runc" where words.contains("state"): return #"{"pid": 0, "status": "paused"}"#
    case "runc": try remove("\(machine.path(words[2]))/\(last)")
    case "rm": try remove(last)
    case "realpath": return last + "\n"
    case "df": return "Filesystem\n/dev/sda1\nnas:/\n"
    case "install":
      try remove(last)
      try FileManager.default.linkItem(atPath: operands[0], toPath: last)
    case "nsenter": self["inside \(words[1])"] = input
    case "lsblk", "sh", "stat", "sync", "unshare", "umount", "conntrack": break
    default: Issue.record("FakePrograms lacks \(words)")
    }
    return ""
  }

  /// Here, the changes of a directory are the text of its one file.
  private func receiveDirectory() async -> ProgramOutput {
    let script = "mkdir -p data && cat >data/row"
    return await SystemAccess().run(["sh", "-c", script], options)
  }

  private func remove(_ path: String) throws {
    if FileStatus(path) != nil { try FileManager.default.removeItem(atPath: path) }
  }

  /// A tarball has the name of its one image, or of its one plugin.
  private func tar() throws -> String {
    if words.contains("-tf") { return "manifest.json\nc\nz\n" }
    if words.contains("-xzf") {
      let plugin = "\(machine.path(words[4]))/\(machine.text(of: words[2]))"
      try machine.write("", to: plugin)
      chmod(plugin, 0o700)
      return ""
    }
    guard last == "manifest.json" else { return #"{"os": "linux", "architecture": "amd64"}"# }
    return #"[{"Config": "c", "RepoTags": ["\#(machine.text(of: words[3]))"], "Layers": ["z"]}]"#
  }

  private func ctr() -> String {
    let arguments = Array(words.drop { $0 != "images" }.dropFirst())
    switch arguments[0] {
    case "import" where last == "--help": return "--label"
    case "import":
      self["image \(machine.text(of: last))"] = arguments.contains("--label") ? "pinned" : ""
    case "label": self["image \(arguments[1])"] = "pinned"
    case "remove": self["image \(arguments[1])"] = nil
    default:
      let images = facts("image").filter { name, label in
        if last.contains("muster-archive") { return name.contains("/own") }
        return last == "--quiet"
          || last.contains(name) && (!last.contains("pinned") || label == "pinned")
      }
      return images.map { $0.name + (arguments.contains("--quiet") ? "\n" : " sha256:1\n") }
        .joined()
    }
    return ""
  }

  private func restic() throws -> String {
    if words.contains("backup") {
      self["draft"] = machine.text(
        of: "\(options.bulkDirectory ?? "")/\(operands[0])" + (last == "pvc-1" ? "/row" : ""))
      return #"{"snapshot_id": "1"}"# + "\n"
    }
    if words.contains("snapshots") { return #"[{"id": "0", "time": "2020-01-01T00:00:00Z"}]"# }
    if words.contains("rewrite") { self["snapshot"] = self["draft"] }
    if let place = words.firstIndex(of: "--target") {
      let volume = options.variables["RESTIC_REPOSITORY"]?.split(separator: "/").last ?? ""
      try machine.write("new", to: "\(words[place + 1])/\(volume)/row")
    }
    return ""
  }
}
