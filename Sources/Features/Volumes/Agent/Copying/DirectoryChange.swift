import Basics
import Glibc
import Membership
import Platform

/// One step that makes a copy more like its directory. A path is a list of names below that
/// directory.
enum DirectoryChange {
  /// Any bytes, with a zero at the end.
  typealias Name = [CChar]

  /// What an entry has beside its content.
  struct Details {
    var mode: UInt32
    var owner: UInt32
    var group: UInt32
    var seconds: Int64
    var nanoseconds: Int64
    var attributes: [Name: [CChar]]
  }

  /// Makes a directory, and deletes all in it that has another name.
  case directory([Name], names: [Name])
  /// Begins a file. Its data and holes follow.
  case file([Name], size: Int64)
  case data(offset: Int64, UnsafeRawBufferPointer)
  case hole(offset: Int64, length: Int64)
  /// Makes a symbolic link, a FIFO or a device. A socket only takes away what had its name.
  case special([Name], mode: UInt32, device: UInt64, target: Name)
  case hardLink([Name], to: [Name])
  case finish([Name], Details)

  /// The most data in one change.
  static let blockSize = 1 << 20
  /// The unit in which copies are compared. It is that of PostgreSQL.
  static let pageSize = 8 << 10
}

/// Takes the changes of a directory: a copy on this machine, or the way to another one.
protocol DirectorySink: AnyObject {
  func apply(_ change: DirectoryChange) throws
  /// Has the file that has begun share the blocks of another one, and returns whether it can.
  func clone(_ file: Int32) throws -> Bool
}

extension Failure {
  /// Describes `errno`.
  static func system(_ verb: String, entry path: [DirectoryChange.Name]) -> Failure {
    let code = errno
    if code == ENOSPC { return Failure(DirectoryCopy.NoRoom.message) }
    return Failure("cannot \(verb) \(path.shown): \(String(cString: strerror(code)))")
  }
}

extension [DirectoryChange.Name] {
  /// The path of an entry as a message has it, like `./a/b`.
  var shown: String {
    let bytes = map { $0.dropLast().map { UInt8(truncatingIfNeeded: $0) } }.joined(
      separator: "/".utf8)
    return "./" + escapedForDisplay(String(decoding: [UInt8](bytes).suffix(200), as: UTF8.self))
  }
}
