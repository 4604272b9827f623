// What can be restored from a backup, and what is lost.

import Basics
import Membership
import NodeKit
import Platform

/// A backup that was read from its first byte to its last.
package struct CheckedBackup {
  let path: String
  let reader: BackupReader
  let manifest: BackupManifest
  let objects: ExportPages
  /// The files that can be restored.
  let files: [SavedFile]

  /// Reads a backup, and changes nothing.
  /// - Parameter secret: called once the file is known to be a backup.
  package init(
    _ path: String, report: (String) -> Void = { _ in }, secret: () throws -> BackupSecret
  ) throws {
    let reader = try BackupReader(path, report: report, secret: secret)
    var text: [UInt8] = []
    try reader.read(BackupPart.manifest) { text += $0 }
    guard let manifest = try? JSON.decode(BackupManifest.self, text),
      manifest.files.allSatisfy(\.isValid)
    else {
      throw Failure(
        "\(path) is damaged: its list of contents is lost. Nothing was changed; use another backup",
        .damaged)
    }
    var objects = ExportPages()
    try reader.read(BackupPart.objects, gap: { objects.addGap() }, { try objects.add($0) })
    let lost = Set(manifest.files.filter { !reader.index.isComplete($0.name) }.map(Self.pair))
    files = manifest.files.filter { !lost.contains(Self.pair($0)) }
    self.path = path
    self.reader = reader
    self.manifest = manifest
    self.objects = objects
  }

  /// Reads a new backup back, as a restore would.
  /// - Throws: `Failure` with exit code 65 unless the file has exactly what was written.
  static func requireWhole(_ path: String, secret: BackupSecret, size: UInt64, objects: Int) throws
  {
    var finding = "it differs from what was written"
    do {
      let backup = try CheckedBackup(path) { secret }
      if backup.reader.index.damagedBytes == 0, backup.losses.isEmpty,
        backup.objects.count == objects,
        FileStatus(path)?.size == Int64(size)
      {
        return
      }
    } catch {
      finding = "\(error)"
    }
    throw Failure(
      "no backup was taken: the new file cannot be read back (\(finding)). Check the disk of "
        + "\(FileSystem.parent(of: path)), or name another directory", .damaged)
  }

  /// Returns the same name for a key and its certificate: neither is of use without the other.
  private static func pair(_ file: SavedFile) -> String {
    file.name.hasSuffix(".crt") ? file.name.dropLast(4) + ".key" : file.name
  }

  var hasHistory: Bool { reader.index.isComplete(BackupPart.history) }

  /// Whose backup it is and what it has, in sentences.
  package var summary: String {
    let content =
      [counted(hasHistory ? Int(clamping: manifest.index) : 0, "event")]
      + [counted(objects.count, "object"), counted(files.count, "file")]
    let isHarmless = reader.index.damagedBytes > 0 && losses.isEmpty
    let sentences: [String?] = [
      "\(path) is a backup of cluster \(manifest.node.cluster), taken on \(manifest.node.name) at "
        + "\(manifest.time). It has \(joinedList(content, "and")).",
      isHarmless
        ? "\(reader.index.damagedBytes) bytes of it are damaged, but nothing is lost." : nil,
      manifest.kubernetes.map { "Its cluster ran Kubernetes \($0)." },
      manifest.doubt.map { "It may lack changes from before that time (\($0))." },
    ]
    return escapedForDisplay(sentences.compactMap { $0 }.joined(separator: " "))
  }

  /// What is damaged in all of its copies.
  package var losses: [String] {
    let kept = Set(files.map(\.name))
    return manifest.files.filter { !kept.contains($0.name) }.map { "the file \(quoted($0.name))" }
      + (hasHistory ? [] : ["the history of the members: workers must leave and join again"])
      + (manifest.hasObjects ? objects.losses : [])
  }
}
