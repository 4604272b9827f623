// The datastore's limit, as an operator meets and raises it.

import Foundation
import Testing

extension ProgramInTrouble {
  @Suite("The datastore's limit")
  struct DatastoreLimitTests {
    @Test("Objects above the limit are not loaded, and the command that is named makes them fit")
    func raised() async throws {
      try await withSandbox { sandbox in
        let old = try await sandbox.startNode("n1")
        let new = try await sandbox.startNode("n2")
        let value = String(repeating: "v", count: 1 << 20)
        for number in 0..<17 { try await old.putObject("/large/\(number)", value) }
        let file = sandbox.directory.appending(path: "objects").path
        try await old.succeed("datastore", "export", file)
        let lower = ["set", "datastore-limit=16MiB"]
        try await eventually("a limit below the size gets a warning") {
          try await old.run(lower + ["--dry-run"]).err.contains("it takes no writes")
        }
        for node in [old, new] { #expect(try await node.run(lower).code == 0) }
        try await eventually("the store that runs follows the limit") {
          (try? await old.putObject("/small", "1")) == nil
        }
        #expect(try await old.succeed("datastore", "status").contains("MiB of 16 MiB"))

        let command = ["set", "datastore-limit=1GiB"]
        for words in [["import", file], ["copy", "--from", "unix://\(old.data)/datastore.sock"]] {
          let refused = try await new.run(["datastore"] + words)
          #expect(refused.code == 1 && refused.err.contains(command.joined(separator: " ")))
        }
        #expect(try await new.run(command).code == 0)
        // Without --force, since nothing was loaded.
        try await new.succeed("datastore", "import", file)
        try await new.putObject("/small", "1")
      }
    }
  }
}
