import Foundation
import Testing

@testable import Platform
@testable import VolumesFeature

@Suite final class DirectoryCopyTests: Sendable {
  private let base = FileManager.default.temporaryDirectory.path + "/" + UUID().uuidString

  init() throws {
    try FileManager.default.createDirectory(
      atPath: base + "/from", withIntermediateDirectories: true)
  }
  deinit { try? FileManager.default.removeItem(atPath: base) }

  @discardableResult
  private func shell(_ script: String) async throws -> String {
    try await LocalMachine.run(["bash", "-ec", "cd \(base)/from; \(script)"], .longTimeout)
  }

  /// Makes a pass by way of a stream, and returns the size of that.
  @discardableResult
  private func send(isLast: Bool = true) throws -> Int {
    let file = open(base + "/stream", O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0o600)
    defer { close(file) }
    _ = try DirectoryCopy(from: base + "/from", to: "-", memory: base + "/sent", isLast: isLast)
      .run(
        output: file)
    lseek(file, 0, SEEK_SET)
    _ = try DirectoryCopy(from: "-", to: base + "/far").run(input: file)
    return lseek(file, 0, SEEK_END)
  }

  private func copy(isLast: Bool = true) throws {
    _ = try DirectoryCopy(
      from: base + "/from", to: base + "/near", memory: base + "/memory", isLast: isLast
    ).run()
  }

  /// Repeats passes until all entries are old enough to be remembered. On a file system like tmpfs,
  /// none ever is.
  private func settle() async throws {
    let remembers = try await remembersEntries()
    while try send(isLast: false) > 8, remembers { try await Task.sleep(for: .milliseconds(200)) }
    try copy(isLast: false)
  }

  private func remembersEntries() async throws -> Bool {
    let kind = try await shell("stat --file-system --format %T .")
    return ["ext", "xfs", "btrfs"].contains(where: kind.hasPrefix)
  }

  private func expectEqual(_ context: String) async throws {
    try send()
    try copy()
    let list = """
      find . -type f -printf '%p %n %T@\\n' -exec cksum {} + -o -printf '%p %T@\\n' |
        sort | sha256sum
      """
    for name in ["near", "far"] {
      #expect(
        try DirectoryDigest.of("\(base)/\(name)") == DirectoryDigest.of(base + "/from"),
        "\(name): \(context)")
      #expect(try await shell("cd ../\(name); \(list)") == shell(list), "\(name): \(context)")
    }
  }

  @Test(
    "A copy follows every kind of change, and an unchanged folder costs no data",
    .timeLimit(.minutes(20)))
  func changes() async throws {
    for change in [
      #"mkdir -p a/b; echo 1 >a/b/c; seq 400000 >big; echo x >$'\377\n'"#,
      "ln -s /etc link; mkfifo pipe",
      "touch -r a/b/c ../time; echo 2 >a/b/c; touch -r ../time a/b/c",
      "printf x | dd of=big bs=1 seek=1500000 conv=notrunc; ln a/b/c twin; ln twin a/third",
      "echo 3 >twin; fallocate --punch-hole -o 4096 -l 1M big; truncate -s 1G holes",
      "cp -p twin new; echo 4 >new; mv new twin; truncate -s 5000 big",
      "mv a d; mkdir -p a/b; echo 5 >a/b/c; chmod 4750 big", "mv a t; mv d a; mv t d",
      "rm link big; mkdir link big; echo 6 >link/passwd; rm -r d; ln -s ../outside d",
      #"python3 -c 'import os; os.setxattr("twin", "user.a", b"b")' || true; rm -r a; touch a"#,
      #"python3 -c 'import os; os.removexattr("twin", "user.a")' || true; : >holes"#,
    ] {
      try await shell(change)
      try await expectEqual(change)
      try await settle()
    }
  }

  @Test(
    "Writes through a mapping reach the copy, also those to a page that was dirty",
    .timeLimit(.minutes(20)))
  func mapping() async throws {
    try await shell("head -c 65536 /dev/zero >db")
    let file = open(base + "/from/db", O_RDWR | O_CLOEXEC)
    let pages = try #require(mmap(nil, 65536, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0))
    close(file)
    for value: UInt8 in [1, 3] {
      pages.storeBytes(of: value, as: UInt8.self)
      try await settle()
      pages.storeBytes(of: value + 1, as: UInt8.self)
      // Then nothing but its ctime can tell of that write.
      if value == 3 { munmap(pages, 65536) }
      try await expectEqual("\(value)")
    }
  }

  @Test("Of a large file, only the blocks that have changed are sent, also if they change back")
  func blocks() async throws {
    try await shell("seq 1000000 >big")
    try send()
    for letter in ["x", "y", "x"] {
      try await shell("printf \(letter) | dd of=big bs=1 seek=3000000 conv=notrunc")
      #expect(try send() < 2 << 20)
      try await expectEqual(letter)
    }
  }

  @Test("A stream that is cut off is refused")
  func cutStream() async throws {
    try await shell("seq 1000000 >big")
    let size = try send()
    try await shell("truncate -s \(size / 2) ../stream")
    let file = open(base + "/stream", O_RDONLY | O_CLOEXEC)
    defer { close(file) }
    #expect(throws: Failure.self) {
      try DirectoryCopy(from: "-", to: base + "/cut").run(input: file)
    }
  }

  @Test("Pages that have changed all over a file cost less than twice their size")
  func pages() async throws {
    try await shell("seq 1000000 >big")
    try send()
    let pages = Array(stride(from: 0, to: 840, by: 40))
    let list = pages.map(String.init).joined(separator: " ")
    try await shell(
      "for page in \(list); do printf x | dd of=big bs=8k seek=$page conv=notrunc; done")
    #expect(try send() < 2 * pages.count * 8192)
    for size in ["-5000", "+9000", "1056768", "3M"] {
      try await shell("truncate -s \(size) big; echo end >>big")
      try await expectEqual(size)
    }
  }

  @Test("Within one turn of the shares, a copy that is wrong is mended", .timeLimit(.minutes(20)))
  func shares() async throws {
    try await shell("for name in $(seq 50); do echo right >$name; done")
    try await settle()
    try await shell("for file in ../near/*; do echo wrong >$file; done")
    for share in 1...28 {
      var pass = DirectoryCopy(from: base + "/from", to: base + "/near", memory: base + "/memory")
      pass.doubtedShares = [share]
      _ = try pass.run()
    }
    #expect(try await shell("sort -u ../near/*") == "right\n")
  }

  @Test("A comparison and a stamp each notice every kind of change", .timeLimit(.minutes(20)))
  func noticesChanges() async throws {
    var comparison = DirectoryCopy(
      from: base + "/from", to: base + "/near", memory: base + "/memory")
    comparison.onlyCompares = true
    try await shell("mkdir a; echo 1 >a/b")
    for change in [
      "touch -r a/b ../time; echo 2 >a/b; touch -r ../time a/b", "mv a/b a/c", "chmod 600 a/c",
      "rm a/c",
    ] {
      try await settle()
      try copy()
      if try await remembersEntries() {
        #expect(try comparison.run()?.isUnchanged == true, "before: \(change)")
      }
      let stamp = try DirectoryStamp.of(base + "/from")
      #expect(try DirectoryStamp.of(base + "/from") == stamp)
      try await shell(change)
      #expect(try comparison.run()?.isUnchanged == false, "\(change)")
      #expect(try DirectoryStamp.of(base + "/from") != stamp, "\(change)")
    }
  }

  @Test("No stream writes outside the copy, and one that is cut off is refused")
  func badStreams() async throws {
    func path(_ names: String...) -> [[CChar]] { names.map { Array($0.utf8CString) } }
    try await shell("echo precious >row")
    let link = DirectoryChange.special(
      path("link"), mode: S_IFLNK, device: 0, target: path(base + "/from")[0])
    let streams: [[DirectoryChange]] = [
      [.file(path("..", "from", "row"), size: 0)], [.file(path("../from/row"), size: 0)],
      [link, .file(path("link", "row"), size: 0)],
      [link, .hardLink(path("x"), to: path("link", "row"))], [],
    ]
    for changes in streams {
      let file = open(base + "/stream", O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0o600)
      defer { close(file) }
      do {
        let stream = try ChangeStream(dup(file), isWritten: true)
        for change in [.directory([], names: [])] + changes { try stream.apply(change) }
        if !changes.isEmpty { try stream.end() }
      }
      lseek(file, 0, SEEK_SET)
      #expect(throws: Failure.self) {
        try DirectoryCopy(from: "-", to: self.base + "/far").run(input: file)
      }
      #expect(try PathReader.text(of: base + "/from/row") == "precious\n")
    }
  }
}
