// The programs in hooks.d, in the order in which they run.
//
// Hooks have the agent's rights. Therefore the directory and the programs must belong to root or
// the agent's user, and nobody else may write to them. A program that violates this is not skipped:
// it blocks all later hooks until it is corrected.

import FoundationEssentials
import Glibc
import Platform

package struct HookDirectory: Sendable {
  /// An executable file in the directory.
  package struct Program: Equatable, Sendable {
    var name: String
    var path: String
    /// Why the program must not run; nil if it may.
    package var refusal: String?
  }

  /// Sorted by the bytes of their names.
  package private(set) var programs: [Program] = []
  /// Files that are disabled because they are not executable.
  package private(set) var disabled: [String] = []
  /// Why no program may run; nil if they may.
  package private(set) var refusal: String?

  /// The maximum number of files. With more, no program runs.
  static let maximumFiles = 256

  init(programs: [Program] = [], disabled: [String] = [], refusal: String? = nil) {
    self.programs = programs
    self.disabled = disabled
    self.refusal = refusal
  }

  /// Reads the directory. Without one, there are no programs.
  package init(_ directory: DataDirectory) { self.init(path: directory.hooks) }

  /// Reads the programs for incidents. They have a directory of their own, since the hooks of
  /// earlier releases do not expect that trigger.
  init(incidentsOf directory: DataDirectory) {
    if let refusal = Self(directory).refusal {
      self.init(refusal: refusal)
    } else {
      self.init(path: Self.incidentPath(directory))
    }
  }

  /// Returns whether the directory of the programs for incidents exists.
  static func existsForIncidents(_ directory: DataDirectory) -> Bool {
    directory.exists(incidentPath(directory))
  }

  private static func incidentPath(_ directory: DataDirectory) -> String {
    directory.hooks + "/incident.d"
  }

  private init(path hooksPath: String) {
    guard let info = FileStatus(hooksPath) else { return }
    guard info.kind == .directory else {
      refusal = "\(hooksPath) is not a directory (symbolic links are not followed)"
      return
    }
    if let flaw = Self.permissionProblem(info, hooksPath) {
      refusal = flaw
      return
    }
    let names: [String]
    do {
      names = try FileManager.default.contentsOfDirectory(atPath: hooksPath)
    } catch {
      refusal = "\(hooksPath) cannot be read: \(error)"
      return
    }
    let visible = names.filter { !$0.hasPrefix(".") && !$0.hasSuffix("~") }
    guard visible.count <= Self.maximumFiles else {
      refusal = "\(hooksPath) holds \(visible.count) files, more than \(Self.maximumFiles)"
      return
    }
    for name in visible.sorted(by: { $0.utf8.lexicographicallyPrecedes($1.utf8) }) {
      let path = "\(hooksPath)/\(name)"
      // Follow symbolic links: only the permissions of the program itself matter.
      guard let file = FileStatus(path, followingLinks: true), file.kind == .file else { continue }
      guard file.mode & 0o111 != 0 else {
        disabled.append(name)
        continue
      }
      let isPlain = name.utf8.allSatisfy { $0 > 32 && $0 < 127 && $0 != UInt8(ascii: "/") }
      programs.append(
        Program(
          name: isPlain ? name : "(unprintable)", path: path,
          refusal: isPlain
            ? Self.permissionProblem(file, path)
            : "a hook's name has printable ASCII characters only"))
    }
  }

  /// Returns whether hooks.d exists.
  package static func exists(_ directory: DataDirectory) -> Bool {
    directory.exists(directory.hooks)
  }

  /// Returns why a file or directory is unsafe to use; nil if it is safe.
  static func permissionProblem(_ info: FileStatus, _ path: String) -> String? {
    guard info.owner == 0 || info.owner == geteuid() else {
      return "\(path) belongs to uid \(info.owner); run: chown \(geteuid()) \(shellQuoted(path))"
    }
    guard info.mode & 0o022 == 0 else {
      let mode = String(info.mode & 0o777, radix: 8)
      return "\(path) may be written by others (mode \(mode)); run: chmod go-w \(shellQuoted(path))"
    }
    return nil
  }
}
