import Glibc
import Platform

/// Why a key or certificate file cannot be used.
package enum IdentityError: Error, Hashable, Sendable, CustomStringConvertible {
  /// There is no such file.
  case missing(path: String)
  /// Other users can access the secret; `mode` is the file's permission bits.
  case tooOpen(path: String, mode: UInt16)
  /// The secret belongs to the user `uid`, not to this one.
  case foreignOwner(path: String, uid: UInt32)
  /// A link, a directory or a device where a plain file should be.
  case notAFile(path: String)
  /// The content is invalid.
  case damaged(path: String, reason: String)
  /// A system call failed: which one, on what, with which errno.
  case system(operation: String, path: String, code: Int32)

  package var description: String {
    switch self {
    case .missing(let path): "\(path) does not exist"
    case .tooOpen(let path, let mode):
      "\(path) is a secret but has mode \(String(mode, radix: 8)); run: chmod 600 \(path)"
    case .foreignOwner(let path, let uid):
      "\(path) belongs to user id \(uid); run: chown \(geteuid()) \(path)"
    case .notAFile(let path): "\(path) is not a plain file"
    case .damaged(let path, let reason): "\(path) is damaged: \(reason)"
    case .system(let operation, let path, let code):
      "\(operation) \(path) failed: \(String(cString: strerror(code)))"
    }
  }
}

/// Reads and writes small files, mostly secrets, atomically.
///
/// A write goes to a temporary file in the same directory, which is synced and renamed; then the
/// directory is synced. So a power failure leaves either the old file or the new one.
enum PrivateFile {
  /// The largest file accepted, in bytes; a certificate has about a thousand.
  static let limit = 1 << 20

  static func write(_ text: String, to path: String, mode: mode_t) throws(IdentityError) {
    let temporary = path + ".new"
    unlink(temporary)
    let file = open(temporary, O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, mode)
    func failed(_ step: String) -> IdentityError {
      .system(operation: step, path: temporary, code: errno)
    }
    guard file >= 0 else { throw failed("create") }
    do throws(IdentityError) {
      guard FileSystem.write(Array(text.utf8), to: file) else { throw failed("write") }
      // The umask may have removed bits from the requested mode.
      guard fchmod(file, mode) == 0 else { throw failed("chmod") }
      guard fsync(file) == 0 else { throw failed("sync") }
    } catch {
      close(file)
      unlink(temporary)
      throw error
    }
    close(file)
    guard rename(temporary, path) == 0 else {
      let code = errno
      unlink(temporary)
      throw .system(operation: "rename", path: temporary, code: code)
    }
    let directory = FileSystem.parent(of: path)
    if let step = FileSystem.syncDirectory(directory) {
      throw .system(operation: step, path: directory, code: errno)
    }
  }

  /// Returns the whole file. With `secret`, the file must be private and belong to this user or to
  /// root.
  static func read(_ path: String, secret: Bool) throws(IdentityError) -> String {
    let file = open(path, O_RDONLY | O_NOFOLLOW | O_CLOEXEC | O_NONBLOCK)
    guard file >= 0 else {
      switch errno {
      case ENOENT, ENOTDIR: throw .missing(path: path)
      case ELOOP: throw .notAFile(path: path)
      case let code: throw .system(operation: "open", path: path, code: code)
      }
    }
    defer { close(file) }
    guard let info = FileStatus(descriptor: file) else {
      throw .system(operation: "stat", path: path, code: errno)
    }
    guard info.kind == .file else { throw .notAFile(path: path) }
    if secret {
      guard info.mode & 0o077 == 0 else {
        throw .tooOpen(path: path, mode: UInt16(truncatingIfNeeded: info.mode))
      }
      guard info.owner == geteuid() || info.owner == 0 else {
        throw .foreignOwner(path: path, uid: info.owner)
      }
    }
    guard let bytes = FileSystem.read(file, limit: limit) else {
      throw .system(operation: "read", path: path, code: errno)
    }
    guard bytes.count <= limit else {
      throw .damaged(path: path, reason: "it has more than \(limit) bytes")
    }
    return String(decoding: bytes, as: UTF8.self)
  }

  /// Creates a directory for secrets if there is none; its parent must exist.
  static func makeDirectory(_ path: String) throws(IdentityError) {
    if mkdir(path, 0o700) != 0, errno != EEXIST {
      throw .system(operation: "create directory", path: path, code: errno)
    }
  }
}
