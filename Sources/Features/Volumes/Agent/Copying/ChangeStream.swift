import Basics
import Glibc
import Platform

/// The changes of a directory on their way between two nodes. Each is its kind and then its values.
/// Numbers have 64 bits, the lowest first. Bytes and lists follow their counts.
final class ChangeStream: DirectorySink {
  private typealias Name = DirectoryChange.Name

  /// The numbers are part of the protocol.
  private enum Kind: Int64 { case end = 1, directory, file, data, hole, special, hardLink, finish }

  private static let malformed = Failure("the changes of the directory are cut off or malformed")

  private let stream: UnsafeMutablePointer<FILE>

  /// Takes a descriptor over.
  init(_ descriptor: Int32, isWritten: Bool) throws {
    guard let stream = fdopen(descriptor, isWritten ? "w" : "r") else {
      throw Failure.system("open", "the pipe")
    }
    self.stream = stream
  }

  deinit { fclose(stream) }

  // MARK: Sending

  func clone(_ file: Int32) -> Bool { false }

  func apply(_ change: DirectoryChange) throws {
    switch change {
    case .directory(let path, let names): put(.directory, lists: [path, names])
    case .file(let path, let size): put(.file, lists: [path], numbers: [size])
    case .data(let offset, let bytes):
      put(.data, numbers: [offset, Int64(bytes.count)])
      fwrite(bytes.baseAddress, 1, bytes.count, stream)
    case .hole(let offset, let length): put(.hole, numbers: [offset, length])
    case .special(let path, let mode, let device, let target):
      put(.special, lists: [path], numbers: [Int64(mode), Int64(bitPattern: device)])
      put(target)
    case .hardLink(let path, let first): put(.hardLink, lists: [path, first])
    case .finish(let path, let details):
      let rights = [details.mode, details.owner, details.group].map(Int64.init)
      put(
        .finish, lists: [path],
        numbers: rights + [details.seconds, details.nanoseconds, Int64(details.attributes.count)])
      for (key, value) in details.attributes {
        put(key)
        put(value)
      }
    }
    guard ferror(stream) == 0 else { throw Failure.system("write to", "the pipe") }
  }

  func end() throws {
    put(.end)
    guard fflush(stream) == 0 else { throw Failure.system("write to", "the pipe") }
  }

  private func put(_ kind: Kind, lists: [[Name]] = [], numbers: [Int64] = []) {
    put(kind.rawValue)
    for list in lists {
      put(Int64(list.count))
      for name in list { put(name) }
    }
    for number in numbers { put(number) }
  }

  private func put(_ number: Int64) {
    var bytes = number.littleEndian
    fwrite(&bytes, 8, 1, stream)
  }

  private func put(_ bytes: [CChar]) {
    put(Int64(bytes.count))
    fwrite(bytes, 1, bytes.count, stream)
  }

  // MARK: Receiving

  /// Gives a sink all changes, and throws unless their end has come.
  func play(to sink: any DirectorySink) throws {
    let block = UnsafeMutableRawPointer.allocate(
      byteCount: DirectoryChange.blockSize, alignment: 64)
    defer { block.deallocate() }
    while let change = try next(using: block) { try sink.apply(change) }
  }

  private func next(using block: UnsafeMutableRawPointer) throws -> DirectoryChange? {
    switch Kind(rawValue: try number()) {
    case nil: throw Self.malformed
    case .end: return nil
    case .directory: return try .directory(names(), names: names())
    case .file: return try .file(names(), size: number())
    case .data:
      let offset = Int64(try count(upTo: .max / 2))
      let size = try count(upTo: DirectoryChange.blockSize)
      guard fread(block, 1, size, stream) == size else { throw Self.malformed }
      return .data(offset: offset, UnsafeRawBufferPointer(start: block, count: size))
    case .hole: return try .hole(offset: number(), length: number())
    case .special:
      return try .special(
        names(), mode: word(), device: UInt64(bitPattern: number()), target: text())
    case .hardLink: return try .hardLink(names(), to: names())
    case .finish:
      let path = try names()
      var details = try DirectoryChange.Details(
        mode: word(), owner: word(), group: word(), seconds: number(), nanoseconds: number(),
        attributes: [:])
      for _ in 0..<(try count(upTo: 1 << 16)) {
        let key = try text()
        details.attributes[key] = try bytes()
      }
      return .finish(path, details)
    }
  }

  private func number() throws -> Int64 {
    var bytes: Int64 = 0
    guard fread(&bytes, 8, 1, stream) == 1 else { throw Self.malformed }
    return Int64(littleEndian: bytes)
  }

  private func word() throws -> UInt32 { UInt32(try count(upTo: Int(UInt32.max))) }

  private func count(upTo limit: Int) throws -> Int {
    let count = Int(try number())
    guard count >= 0, count <= limit else { throw Self.malformed }
    return count
  }

  private func bytes() throws -> [CChar] {
    let size = try count(upTo: 1 << 16)
    var bytes = [CChar](repeating: 0, count: size)
    guard fread(&bytes, 1, size, stream) == size else { throw Self.malformed }
    return bytes
  }

  private func text() throws -> Name {
    let text = try bytes()
    guard text.last == 0 else { throw Self.malformed }
    return text
  }

  /// Returns only names that stay within their directory.
  private func names() throws -> [Name] {
    var names: [Name] = []
    for _ in 0..<(try count(upTo: 1 << 28)) {
      let name = try text()
      guard name[0] != 0, name.count <= 1024, strcspn(name, "/") == name.count - 1,
        strcmp(name, ".") != 0,
        strcmp(name, "..") != 0
      else { throw Self.malformed }
      names.append(name)
    }
    return names
  }
}
