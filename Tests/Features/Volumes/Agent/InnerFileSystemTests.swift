import Foundation
import Testing

@testable import Platform
@testable import VolumesFeature

@Suite(.enabled(if: geteuid() == 0, "needs root"))
struct InnerFileSystemTests {
  /// Runs `body` with a directory whose `volume` has a mount at `a/b c`.
  private func withMount(_ arguments: String, _ body: (String) async throws -> Void) async throws {
    let base = FileManager.default.temporaryDirectory.path + "/" + UUID().uuidString
    let point = base + "/volume/a/b c"
    try FileManager.default.createDirectory(atPath: point, withIntermediateDirectories: true)
    defer { try? FileManager.default.removeItem(atPath: base) }
    #expect(try await VolumeDirectories.innerFileSystem(of: base + "/volume") == nil)
    let script = "cd \(base); ln -s volume link; mkdir outside; mount \(arguments) '\(point)'"
    try await LocalMachine.run(["sh", "-ec", script])
    do { try await body(base) } catch { Issue.record(error) }
    try await LocalMachine.run(["umount", "--lazy", point])
  }

  @Test("A mount within a volume is found", arguments: ["-t tmpfs none", "--bind outside"])
  func found(arguments: String) async throws {
    try await withMount(arguments) { base async throws in
      #expect(try await VolumeDirectories.innerFileSystem(of: base + "/volume") == "./a/b c")
      #expect(try await VolumeDirectories.innerFileSystem(of: base + "/link") == "./a/b c")
      #expect(try await VolumeDirectories.innerFileSystem(of: base + "/volume/a/b c") == nil)
    }
  }

  @Test("A move fails at another file system, and a backup's copy takes the rest")
  func passes() async throws {
    try await withMount("-t tmpfs none") { base async throws in
      let stream = open(base + "/stream", O_RDWR | O_CREAT | O_CLOEXEC, 0o600)
      defer { close(stream) }
      let failure = #expect(throws: Failure.self) {
        try DirectoryCopy(from: base + "/volume", to: "-", memory: base + "/sent")
          .run(output: stream)
      }
      #expect(failure?.message.hasPrefix("./a/b c is a mount point") == true)
      _ = try DirectoryCopy(from: base + "/volume", to: base + "/copy", memory: base + "/kept")
        .run()
      #expect(try PathReader.names(in: base + "/copy/a") == ["b c"])
    }
  }
}
