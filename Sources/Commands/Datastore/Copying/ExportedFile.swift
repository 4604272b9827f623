// Reads the records of an exported file in any order.

import Basics
package import Datastore
import Membership
package import NodeKit
package import Platform

/// An exported file whose content was checked. Only the places of the records are in memory.
package final class ExportedFile {
  private let file: ReadableFile
  package let index: ExportIndex

  /// Opens a file and checks it.
  /// - Parameters:
  ///   - path: `-` for standard input.
  ///   - directory: Where to keep what comes from standard input or a pipe, which is read only
  ///     once.
  /// - Throws: `Failure` with exit code 65 if the file is damaged or something else.
  package convenience init(_ path: String, keepingIn directory: DataDirectory) throws(Failure) {
    let file = try ReadableFile(path)
    guard !file.isSeekable else {
      try self.init(checking: file)
      return
    }
    let copy = try ReadableFile(unnamedIn: directory)
    while let bytes = try file.next() { try copy.append(bytes) }
    try copy.rewind()
    try self.init(checking: copy)
  }

  /// Creates an export without any record.
  package convenience init(emptyIn directory: DataDirectory) throws {
    let file = try ReadableFile(unnamedIn: directory)
    _ = try DatastoreExport.write(try Store()) { try file.append($0) }
    try file.rewind()
    try self.init(checking: file)
  }

  /// Checks a file that this program has written.
  package init(checking file: ReadableFile) throws(Failure) {
    self.file = file
    index = try ExportIndex(checking: file.path, next: file.next)
  }

  /// Opens a file that has the intact pages of an export, to `load` it.
  package init(_ pages: ExportPages, in file: ReadableFile) {
    self.file = file
    index = ExportIndex(pages)
  }

  /// Passes everything to a store in this process.
  package func load(_ apply: (LoadRequest) throws -> Void) throws {
    try index.load(copy: Random.number(), record, apply)
  }

  func record(_ entry: ExportIndex.Entry) throws(Failure) -> Record {
    let bytes = try file.read(entry.offset..<entry.offset + entry.size)
    do throws(MalformedMessage) {
      return try Record(message: bytes[...])
    } catch {
      throw Failure("\(file.path) was changed while it was read", .damaged)
    }
  }
}
