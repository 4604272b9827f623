// Files for joining nodes. The operator puts them into bundle/ of the node that answers, for
// software beside muster: a Kubernetes PKI, a k3s token. They are secret: they travel over the
// verified connection and are stored with mode 0600. The log contains only their SHA-256.
//
// All files are checked before the join. Links, files that others can read or write, unreadable
// files and files that change meanwhile are refused by name, so that no node becomes a member with
// incomplete files.

package import Basics
import Crypto
import FoundationEssentials
import Glibc
package import Membership
package import Platform

package struct JoinBundle: Sendable {
  /// Sorted by the bytes of their paths.
  package private(set) var files: [(path: String, bytes: [UInt8])] = []

  /// The maximum size of all files together, in bytes.
  static let maximumSize = 1 << 20
  static let maximumFiles = 256
  static let maximumDepth = 8

  /// Returns the directory for joining nodes of a role.
  static func root(_ role: NodeRole, _ directory: DataDirectory) -> String {
    "\(directory.bundle)/\(role.name)"
  }

  // MARK: Reading

  /// Reads the files for joining nodes of a role. Without a directory, there are none.
  /// - Parameter reading: called with each path before the file is read.
  /// - Throws: `APIError` with the unusable file and the reason.
  package init(
    for role: NodeRole, _ directory: DataDirectory, reading: (String) -> Void = { _ in }
  ) throws {
    let root = Self.root(role, directory)
    guard directory.exists(root) else { return }
    let paths = try Self.paths(root)
    var total = 0
    for path in paths {
      reading(path)
      let bytes = try Self.read("\(root)/\(path)", upTo: Self.maximumSize - total)
      total += bytes.count
      files.append((path, bytes))
    }
    guard try Self.paths(root) == paths else {
      throw Self.refusal(root, "changed while it was read; try again")
    }
  }

  /// Returns the paths of all files below a directory, sorted.
  private static func paths(_ root: String) throws -> [String] {
    var found: [String] = []
    var waiting = [""]
    while let next = waiting.popLast() {
      let subdirectory = next.isEmpty ? root : "\(root)/\(next)"
      guard let info = FileStatus(subdirectory) else {
        throw refusal(subdirectory, "is gone; try again")
      }
      guard info.kind == .directory else {
        throw refusal(subdirectory, "is not a directory (symbolic links are not followed)")
      }
      try requirePrivate(info, subdirectory, others: 0o022)
      let names: [String]
      do {
        names = try FileManager.default.contentsOfDirectory(atPath: subdirectory)
      } catch {
        throw refusal(subdirectory, "cannot be read: \(error)")
      }
      for name in names {
        let path = next.isEmpty ? name : "\(next)/\(name)"
        guard let file = FileStatus("\(root)/\(path)") else {
          throw refusal("\(root)/\(path)", "is gone; try again")
        }
        if let flaw = pathProblem(path) { throw refusal(subdirectory, "holds a file that \(flaw)") }
        if file.kind == .directory { waiting.append(path) } else { found.append(path) }
      }
      guard found.count + waiting.count <= maximumFiles else {
        throw refusal(root, "holds more than \(maximumFiles) files")
      }
    }
    return found.sorted { $0.utf8.lexicographicallyPrecedes($1.utf8) }
  }

  private static func read(_ path: String, upTo remaining: Int) throws -> [UInt8] {
    if FileStatus(path)?.kind == .link { throw refusal(path, "is a symbolic link") }
    let descriptor = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC)
    func unreadable() -> APIError {
      refusal(path, "cannot be read: \(String(cString: strerror(errno)))")
    }
    guard descriptor >= 0 else { throw unreadable() }
    defer { close(descriptor) }
    guard let info = FileStatus(descriptor: descriptor) else { throw unreadable() }
    guard info.kind == .file else { throw refusal(path, "is not a plain file") }
    try requirePrivate(info, path, others: 0o077)
    // Root can read any file. But a file that its owner cannot read is not meant to be given away.
    guard info.mode & 0o400 != 0 else {
      throw refusal(path, "may not be read by its owner (mode \(octal(info.mode)))")
    }
    guard let bytes = FileSystem.read(descriptor, limit: remaining) else { throw unreadable() }
    guard bytes.count <= remaining else {
      throw refusal(path, "exceeds the limit: a bundle has at most \(maximumSize >> 10) KiB in all")
    }
    guard FileStatus(descriptor: descriptor) == info, FileStatus(path) == info,
      Int64(bytes.count) == info.size
    else { throw refusal(path, "changed while it was read; try again") }
    return bytes
  }

  private static func requirePrivate(_ info: FileStatus, _ path: String, others: UInt32) throws {
    guard info.owner == 0 || info.owner == geteuid() else {
      throw refusal(path, "belongs to uid \(info.owner); run: chown \(geteuid()) \(path)")
    }
    guard info.mode & others == 0 else {
      let bits = others == 0o022 ? "go-w" : "go="
      throw refusal(
        path, "is open to others (mode \(octal(info.mode))); run: chmod \(bits) \(path)")
    }
  }

  private static func octal(_ mode: UInt32) -> String { String(mode & 0o777, radix: 8) }

  private static func refusal(_ path: String, _ why: String) -> APIError {
    APIError("\(path), which joiners are to be given, \(why)", code: .bundle, .failed)
  }

  /// Returns why the text is not a safe relative path; nil if it is one.
  static func pathProblem(_ path: String) -> String? {
    guard path.utf8.count <= 512 else { return "has a path of more than 512 bytes" }
    guard path.unicodeScalars.allSatisfy({ $0.value >= 32 && !(0x7f...0x9f).contains($0.value) })
    else { return "has control characters in its name" }
    let parts = path.split(separator: "/", omittingEmptySubsequences: false)
    guard parts.count <= maximumDepth else {
      return "is more than \(maximumDepth) directories deep"
    }
    return parts.contains { $0.isEmpty || $0 == "." || $0 == ".." }
      ? "is outside the directory" : nil
  }

  // MARK: Encoding

  package var isEmpty: Bool { files.isEmpty }

  /// The SHA-256 of all paths and contents, each preceded by its length; nil without files.
  package var digest: Basics.Digest? {
    guard !files.isEmpty else { return nil }
    var hash = SHA256()
    hash.update(data: Array("muster bundle 1\n".utf8))
    func add(_ bytes: [UInt8]) {
      let count = UInt64(bytes.count)
      hash.update(data: (0..<8).map { UInt8(truncatingIfNeeded: count >> (56 - 8 * $0)) })
      hash.update(data: bytes)
    }
    for file in files {
      add(Array(file.path.utf8))
      add(file.bytes)
    }
    return Basics.Digest(bytes: Array(hash.finalize()))
  }

  package var encoded: [BundleFile] {
    files.map { BundleFile(path: $0.path, content: Data($0.bytes).base64EncodedString()) }
  }

  // MARK: Receiving

  /// Decodes the files that another node sent.
  /// - Throws: `Failure` if no valid node would send them: unsafe paths, too much data or
  ///   duplicates.
  package init(_ sent: [BundleFile]) throws(Failure) {
    func refuse(_ why: String) -> Failure { Failure("the files of its bundle/ \(why)") }
    guard sent.count <= Self.maximumFiles else {
      throw refuse("are more than \(Self.maximumFiles)")
    }
    var total = 0
    var paths: Set<String> = []
    for file in sent {
      if let flaw = Self.pathProblem(file.path) { throw refuse("hold one that \(flaw)") }
      guard paths.insert(file.path).inserted else { throw refuse("hold \(file.path) twice") }
      guard let data = Data(base64Encoded: file.content) else {
        throw refuse("hold \(file.path), which cannot be decoded")
      }
      total += data.count
      guard total <= Self.maximumSize else {
        throw refuse("have more than \(Self.maximumSize >> 10) KiB")
      }
      files.append((file.path, Array(data)))
    }
    for path in paths {
      var parent = path[...]
      while let slash = parent.lastIndex(of: "/") {
        parent = parent[..<slash]
        if paths.contains(String(parent)) {
          throw refuse("hold \(parent) as file and as directory")
        }
      }
    }
    files.sort { $0.path.utf8.lexicographicallyPrecedes($1.path.utf8) }
  }

  /// Replaces the content of `received/` atomically. Without files, removes the directory.
  package func store(_ directory: DataDirectory) throws(Failure) {
    let new = directory.received + ".new"
    try directory.removeTree(new)
    guard !files.isEmpty else { return try directory.removeTree(directory.received) }
    try directory.makeDirectory(new)
    for file in files { try directory.write(file.bytes, to: "\(new)/\(file.path)") }
    try directory.replace(directory.received, by: new)
    try directory.removeTree(new)
  }
}
