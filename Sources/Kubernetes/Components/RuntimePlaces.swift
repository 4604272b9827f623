// Where containerd has its data, its state and its socket. With another place, it forgets its
// containers while they run, and the kubelet starts each pod a second time.

import Basics
import Membership
import NodeKit
import Platform

/// Keeps the operator's flags and drop-ins from moving containerd.
enum RuntimePlaces {
  /// The flags for those places.
  static let names = ["root", "state", "address"]

  static func dropIns(in directory: DataDirectory) -> String {
    directory.path + "/args/containerd.d"
  }

  /// Returns the places that the drop-ins name and that are not muster's, as flags.
  /// - Throws: if a drop-in cannot be read, or has the wrong version.
  static func ofDropIns(in directory: DataDirectory) throws -> ComponentFlags {
    let folder = dropIns(in: directory)
    var values: [String: String] = [:]
    for name in try PathReader.names(in: folder).sorted() where name.hasSuffix(".toml") {
      let own = Self.values(in: try PathReader.text(of: "\(folder)/\(name)") ?? "")
      // With a later version in any of them, containerd drops the rest of its configuration.
      guard [nil, "2"].contains(own["version"]) else {
        throw Failure("\(folder)/\(escapedForDisplay(name)) must be written in version 2")
      }
      values.merge(own) { $1 }
    }
    let usual = Self.values(in: OwnRuntime.configuration(programs: "", directory))
    func other(_ key: String) -> String? {
      ["", usual[key]].contains(values[key]) ? nil : values[key]
    }
    return ["root": other("root"), "state": other("state"), "address": other("grpc.address")]
  }

  /// Returns the plain values of a TOML file by their dotted keys.
  private static func values(in text: String) -> [String: String] {
    func bare(_ part: Substring) -> String {
      String(part.prefix { $0 != "#" }.filter { !$0.isWhitespace && !"\"'[]".contains($0) })
    }
    var values: [String: String] = [:]
    var table = ""
    for line in text.split(whereSeparator: \.isNewline) {
      if line.drop(while: \.isWhitespace).hasPrefix("[") { table = bare(line) + "." }
      let parts = line.split(separator: "=", maxSplits: 1)
      if parts.count == 2 { values[table + bare(parts[0])] = bare(parts[1]) }
    }
    return values
  }

  /// Returns why the drop-ins cannot go from some places to others; nil if those are the same.
  static func refusal(toChange known: ComponentFlags, to places: ComponentFlags) -> String? {
    for flag in places.all where !known.all.contains(flag) {
      guard let why = SettingKey.reservation(ofFlag: flag.name, of: .containerd) else { continue }
      return "\(flag.name) cannot be followed: \(why)"
    }
    return refusal(toDrop: known, for: places)
  }

  /// Returns why containerd cannot return to muster's place now; nil if it does not.
  static func refusal(toDrop known: ComponentFlags, for places: ComponentFlags) -> String? {
    names.first { known.has($0) && !places.has($0) }.map {
      "without its \($0), containerd would forget its containers, and each pod would run twice. "
        + "End them first: muster stop && muster start"
    }
  }
}
