import Foundation
import Testing

/// Libraries that simulate disk faults or another time. They are built once from C
/// (`CrashTests/Shim`), and preloaded into an agent.
enum Shim {
  /// The path of the library; nil without a C compiler.
  static let disk = build("disk")
  static let clock = build("clock")
  static let pages = build("pages")
  static let hang = build("hang")

  private static func build(_ name: String) -> String? {
    let source = URL(fileURLWithPath: #filePath).deletingLastPathComponent()
      .deletingLastPathComponent()
      .deletingLastPathComponent().appendingPathComponent("Core/CrashTests/Shim/\(name).c").path
    let library = NSTemporaryDirectory() + "/muster-\(name)-shim-program-\(getpid()).so"
    let compiler = Process()
    compiler.executableURL = URL(fileURLWithPath: "/usr/bin/env")
    compiler.arguments = ["cc", "-shared", "-fPIC", "-O1", "-o", library, source, "-ldl"]
    guard (try? compiler.run()) != nil else { return nil }
    compiler.waitUntilExit()
    atexit {
      for name in ["disk", "clock", "pages", "hang"] {
        unlink(NSTemporaryDirectory() + "/muster-\(name)-shim-program-\(getpid()).so")
      }
    }
    return compiler.terminationStatus == 0 ? library : nil
  }
}
