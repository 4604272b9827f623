import CLinux
import Glibc

/// A directory by its descriptor. Nothing here follows a link, so a pod that swaps a directory for
/// one leads nobody out of its volume. Nil and false come with `errno`.
final class OpenDirectory {
  typealias Name = DirectoryChange.Name

  /// SELinux's labels belong to the machine.
  private static let label = Name("security.selinux".utf8CString)

  /// XFS lists each ACL a second time, under a name that begins with this. Removing that name
  /// removes the ACL.
  static let aliasPrefix = "trusted.SGI_ACL_"

  let number: Int32

  /// Opens a path that only root can change. It may be a link.
  init?(path: String) {
    let number = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
    guard number >= 0 else { return nil }
    self.number = number
  }

  init?(_ name: Name, in parent: OpenDirectory) {
    let number = openat(parent.number, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)
    guard number >= 0 else { return nil }
    self.number = number
  }

  deinit { close(number) }

  func status(of name: Name) -> clinux_entry? {
    var entry = clinux_entry()
    return clinux_stat_entry(number, name, &entry) == 0 ? entry : nil
  }

  func names(atMost limit: Int = .max) -> [Name]? {
    guard let stream = fdopendir(openat(number, ".", O_RDONLY | O_CLOEXEC)) else { return nil }
    defer { closedir(stream) }
    let offset = MemoryLayout<dirent>.offset(of: \.d_name) ?? 0
    var names: [Name] = []
    errno = 0
    while names.count < limit, let entry = readdir(stream) {
      let start = (UnsafeRawPointer(entry) + offset).assumingMemoryBound(to: CChar.self)
      if strcmp(start, ".") != 0, strcmp(start, "..") != 0 {
        names.append(Name(UnsafeBufferPointer(start: start, count: strlen(start) + 1)))
      }
      errno = 0
    }
    return errno == 0 ? names : nil
  }

  /// Deletes an entry with all that is in it, if it is there.
  func remove(_ name: Name) -> Bool {
    if unlinkat(number, name, 0) == 0 || errno == ENOENT { return true }
    guard errno == EISDIR, let directory = OpenDirectory(name, in: self),
      let names = directory.names()
    else { return false }
    return names.allSatisfy(directory.remove) && unlinkat(number, name, AT_REMOVEDIR) == 0
  }

  func target(ofLink name: Name) -> Name? {
    var target = Name(repeating: 0, count: Int(PATH_MAX) + 1)
    let count = readlinkat(number, name, &target, Int(PATH_MAX))
    return count < 0 ? nil : Name(target[...count])
  }

  // MARK: Extended attributes

  /// Their system calls take only paths.
  private lazy var prefix = Name("/proc/self/fd/\(number)/".utf8CString.dropLast())

  static func isAlias(_ key: Name) -> Bool { key.starts(with: aliasPrefix.utf8CString.dropLast()) }

  func attributes(of name: Name) -> [Name: [CChar]]? {
    let path = prefix + name
    guard let list = Self.bytes(of: { llistxattr(path, $0, $1) }) else {
      return errno == ENOTSUP ? [:] : nil
    }
    var attributes: [Name: [CChar]] = [:]
    for key in list.split(separator: 0).map({ Name($0) + [0] }) where key != Self.label {
      guard let value = Self.bytes(of: { lgetxattr(path, key, $0, $1) }) else { return nil }
      attributes[key] = value
    }
    return attributes
  }

  func setAttributes(_ wanted: [Name: [CChar]], of name: Name) -> Bool {
    guard let present = attributes(of: name) else { return false }
    let path = prefix + name
    let surplus = present.keys.filter { wanted[$0] == nil && !Self.isAlias($0) }
    let missing = wanted.filter { present[$0] != $1 && !Self.isAlias($0) }
    return surplus.allSatisfy { lremovexattr(path, $0) == 0 }
      && missing.allSatisfy { lsetxattr(path, $0, $1, $1.count, 0) == 0 }
  }

  /// Makes a call that gives its size without a buffer.
  private static func bytes(of call: (UnsafeMutablePointer<CChar>?, Int) -> Int) -> [CChar]? {
    let size = call(nil, 0)
    guard size > 0 else { return size == 0 ? [] : nil }
    var bytes = [CChar](repeating: 0, count: size)
    let count = call(&bytes, size)
    return count < 0 ? nil : Array(bytes[..<count])
  }
}
