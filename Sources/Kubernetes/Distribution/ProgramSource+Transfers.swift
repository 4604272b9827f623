// Gets one file from a server or a directory.
//
// curl opens no file here, since AppArmor's profile for curl allows only home and temporary
// directories. muster writes what curl sends through a pipe, and reads a directory without curl.

import Basics
import Glibc
import NodeKit
import Platform

extension ProgramSource {
  /// The most bytes of a checksum file, or of one that names a release.
  private static let textLimit = 65536
  private static let pipeSize = 256 << 10

  /// Returns where a file is: its URL, or its path in a directory.
  func url(_ address: String) -> String { (text.isEmpty ? "https://" : text + "/") + address }

  /// Gets a file, and asks again after each of the `pauses` while the server is busy.
  /// - Parameter path: the file to complete; nil for a short text, which the result then has.
  func transfer(_ address: String, to path: String? = nil) async throws -> Transfer {
    if isDirectory { return try await Self.copy(url(address), to: path) }
    for pause in Transfer.pauses {
      let transfer = try await request(address, to: path)
      guard transfer.metBusyServer else { return transfer }
      try await Task.sleep(for: pause)
    }
    return try await request(address, to: path)
  }

  private static func copy(_ original: String, to path: String?) async throws -> Transfer {
    let status = try await LocalMachine.status(of: original, followingLinks: true)
    guard let status, status.kind == .file else { return .missingFile }
    guard status.size <= (path == nil ? Int64(textLimit) : Int64(ProgramStore.fileLimit)) else {
      throw Failure("\(original) is too large. Put the official file there", .damaged)
    }
    guard let path else {
      return try await LocalMachine.text(of: original).map { Transfer(code: 0, output: $0) }
        ?? .missingFile
    }
    try await LocalMachine.run(
      ["install", "-m", "600", "--", original, path], .init(limit: .seconds(3600)))
    return Transfer(code: 0, output: "")
  }

  private func request(_ address: String, to path: String?) async throws -> Transfer {
    guard let path else {
      return try await curl(address, ["--max-filesize", "\(Self.textLimit)", "--max-time", "60"])
    }
    guard let pipe = Descriptor.pipe(size: Self.pipeSize) else {
      throw Failure.system("make a pipe for", path)
    }
    let offset = FileStatus(path)?.size ?? 0
    let words = ["--continue-at", "\(offset)", "--max-filesize", "\(ProgramStore.fileLimit)"]
    async let transfer = curl(address, words, output: pipe.writing)
    try await LocalMachine.change(path, within: ProgramOptions.longest) {
      try Self.append(from: pipe.reading, to: $0)
    }
    return try await transfer
  }

  /// Blocks until the pipe's writer has ended. After a failure, it deletes the file to make room.
  private static func append(from pipe: Descriptor, to path: String) throws {
    defer { pipe.close() }
    let file = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0o600)
    guard file >= 0 else { throw writeFailure(path) }
    defer { close(file) }
    while true {
      guard let bytes = FileSystem.read(pipe.number, limit: 0) else {
        throw Failure.system("read", "the output of curl")
      }
      if bytes.isEmpty { return }
      guard FileSystem.write(bytes, to: file) else {
        defer { unlink(path) }
        throw writeFailure(path)
      }
    }
  }

  private static func writeFailure(_ path: String) -> Failure {
    let advice = errno == ENOSPC ? ". Make room on the disk, and repeat the command" : ""
    return Failure("\(Failure.system("write", path))\(advice)")
  }

  /// - Parameter output: is closed in any case, so that its reader ends.
  private func curl(_ address: String, _ words: [String], output: Descriptor? = nil) async throws
    -> Transfer
  {
    defer { output?.close() }
    guard let program = LocalMachine.find("curl") else {
      let command = PackageInstaller.current.command(installing: [.curl, .certificates])
      throw Failure("curl is not installed; run: \(command)")
    }
    var options = ProgramOptions(limit: ProgramOptions.longest, inheritsEnvironment: true)
    options.outputPipe = output
    let answer = try await LocalMachine.attempt(
      [
        program, "--silent", "--show-error", "--fail", "--globoff", "--netrc-optional",
        "--location", "--proto-redir", text.hasPrefix("http:") ? "=http,https" : "=https",
        "--connect-timeout", "15", "--speed-limit", "100", "--speed-time", "30",
      ] + words + ["--url", url(address)], options)
    return Transfer(code: answer.code, output: answer.code == 0 ? answer.text : answer.errors)
  }
}
