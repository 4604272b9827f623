import Datastore
import Glibc
import Platform

/// Why the datastore's files cannot be read or written.
package struct DatastoreFault: Error, CustomStringConvertible, Sendable {
  package enum Cause: Sendable {
    /// A file is damaged or missing.
    case damage
    /// The disk has no space left: the same may succeed later.
    case fullDisk
    case other

    fileprivate init(_ code: Int32) {
      switch code {
      case EIO, ENOENT: self = .damage
      case ENOSPC, EDQUOT, EFBIG: self = .fullDisk
      default: self = .other
      }
    }
  }

  package let description: String
  package let cause: Cause

  package init(_ description: String, _ cause: Cause = .damage) {
    self.description = description
    self.cause = cause
  }

  /// The error of a system call that has just failed.
  init(system action: String, _ subject: String) {
    let code = errno
    self.init("cannot \(action) \(subject): \(String(cString: strerror(code)))", Cause(code))
  }

  init(_ action: String, _ error: LMDBError) {
    let isDamage = error.isDamage || error.isNotFound
    self.init(
      "cannot \(action): \(error)",
      isDamage ? .damage : error.isMapFull ? .fullDisk : Cause(error.code))
  }

  /// Finds the cause of any error that reading the files can throw.
  package init(describing error: any Error) {
    switch error {
    case let fault as DatastoreFault: self = fault
    case let error as LMDBError: self.init("read the records", error)
    case is DamagedStore, is MalformedMessage: self.init("\(error)")
    default: self.init("\(error)", .other)
    }
  }
}
