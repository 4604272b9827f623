import Foundation
import TestSupport
import Testing

/// A library that records or fails a program's disk requests. It is built from C and preloaded.
enum DiskShim {
  /// The path of the library; nil if there is no C compiler.
  static let library: String? = {
    let source = URL(fileURLWithPath: #filePath).deletingLastPathComponent()
      .appendingPathComponent("Shim/disk.c").path
    let library = NSTemporaryDirectory() + "/muster-disk-shim-\(getpid()).so"
    let compiler = Process()
    compiler.executableURL = URL(fileURLWithPath: "/usr/bin/env")
    compiler.arguments = ["cc", "-shared", "-fPIC", "-O1", "-o", library, source, "-ldl"]
    guard (try? compiler.run()) != nil else { return nil }
    compiler.waitUntilExit()
    atexit { unlink(NSTemporaryDirectory() + "/muster-disk-shim-\(getpid()).so") }
    return compiler.terminationStatus == 0 ? library : nil
  }()

  /// Returns the environment of a process whose disk requests are recorded or fail.
  /// - Parameter failure: kind (w, s or a), first, count and errno, as `Shim/disk.c` describes.
  static func environment(
    _ directory: ScratchDirectory, trace: String? = nil, failure: String? = nil
  ) throws -> [String: String] {
    var variables = ["LD_PRELOAD": try #require(library), "DISK_FOLDER": directory.log]
    variables["DISK_TRACE"] = trace
    variables["DISK_FAIL"] = failure
    return variables
  }
}
