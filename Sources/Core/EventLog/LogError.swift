import Glibc
import Platform

/// An error of the log or its files: which operation failed, on what, and why.
///
/// Only `diskFull` is temporary. After `syncFailed` it is unknown whether the last write is on the
/// disk, so nothing more may be acknowledged or refused: the process must end.
package struct LogError: Error, Equatable, Sendable, CustomStringConvertible {
  package enum Kind: String, Sendable {
    /// No space on the disk, in the quota or in the map. Nothing was written; reads still work.
    case diskFull
    /// A commit or a sync failed; final for this process.
    case syncFailed
    /// Stored data is missing or contradicts itself.
    case damaged
    /// The log has another cluster, node or format.
    case foreign
    case permission
    /// The log is already open in this process, or already exists.
    case inUse
    case other
  }

  package let kind: Kind
  /// The operation that failed, such as "write to".
  package let operation: String
  /// The path that the operation was for.
  package let subject: String
  /// LMDB's code (negative), an `errno` (positive), or 0 if no call failed.
  package let code: Int32
  /// What is wrong, in one phrase.
  package let text: String

  package init(_ kind: Kind, operation: String, subject: String, code: Int32 = 0, text: String) {
    self.kind = kind
    self.operation = operation
    self.subject = subject
    self.code = code
    self.text = text
  }

  /// Whether the data is damaged or of another cluster, so that trying again does not help.
  package var isBadData: Bool { kind == .damaged || kind == .foreign }

  package var description: String {
    "cannot \(operation) \(subject): \(text)\(code == 0 ? "" : " (\(code))"). \(advice)"
  }

  /// What to do next, in one or two sentences.
  package var advice: String {
    switch kind {
    case .diskFull:
      "Nothing was written and reads still work: free some space there, then writing goes on."
    case .syncFailed:
      "The last write may or may not be on the disk, so this process must end: check the disk, "
        + "then start again; the log is verified at the start."
    case .damaged: Self.adviceOnDamage
    case .foreign:
      "Put this node's own log there, from the archive beside it or from a backup."
    case .permission where code == EROFS:
      "Linux mounts a disk that fails for reading only: see dmesg, and mount it for writing."
    case .permission: "Run as the user who owns it, or correct its owner and mode."
    case .inUse: "Stop what uses it, or choose another directory."
    case .other: "Correct this and try again."
    }
  }
}

extension LogError {
  /// What to do next if a log is damaged.
  package static let adviceOnDamage =
    "Keep the files as they are. Stop the node, then see what can be done with: muster repair"

  /// Returns the error of a system call that just failed, from `errno`.
  static func system(_ operation: String, _ subject: String) -> LogError {
    let code = errno
    return LogError(
      kind(ofErrno: code), operation: operation, subject: subject, code: code,
      text: String(cString: strerror(code)))
  }

  static func damaged(_ operation: String, _ subject: String, _ text: String) -> LogError {
    LogError(.damaged, operation: operation, subject: subject, text: text)
  }

  /// Converts an error that a transaction threw. A `LogError` stays as it is.
  init(_ operation: String, _ subject: String, _ error: any Error) {
    if let fault = error as? LogError {
      self = fault
    } else if let error = error as? LMDBError {
      let kind: Kind =
        if error.isMapFull {
          .diskFull
        } else if error.isSameProcessID {
          .inUse
        } else if error.isPanic {
          .syncFailed
        } else if error.isDamage || error.isNotFound {
          .damaged
        } else {
          Self.kind(ofErrno: error.code)
        }
      self.init(
        kind, operation: operation, subject: subject, code: error.code,
        text: "\(error.operation): \(error.text)")
    } else {
      self.init(.other, operation: operation, subject: subject, text: "\(error)")
    }
  }

  private static func kind(ofErrno code: Int32) -> Kind {
    switch code {
    case ENOSPC, EDQUOT, EFBIG: .diskFull
    case EACCES, EPERM, EROFS: .permission
    case EBUSY, EEXIST: .inUse
    default: .other
    }
  }
}
