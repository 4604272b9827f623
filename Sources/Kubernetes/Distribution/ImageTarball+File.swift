import Basics
import Membership
import Platform

extension ImageTarball {
  /// Reads a tar file without compression, and never unpacks it.
  /// - Throws: `Failure` unless it has whole images for Linux, with names.
  package init(at path: String) async throws {
    let listing: String
    do {
      listing = try await LocalMachine.run(["tar", "--force-local", "-tf", path], .longTimeout)
    } catch {
      throw Self.refusal("it is cut off, or no tar file (\(error))")
    }
    // A name in the file may begin with `./`.
    let spellings: [String: String] = listing.split(separator: "\n").reduce(into: [:]) {
      $0[String($1.trimmingPrefix("./"))] = String($1)
    }
    let members = Members(names: Set(spellings.keys)) { name in
      let command = [
        "tar", "--force-local", "-xOf", path, "--occurrence", "--", spellings[name] ?? name,
      ]
      do { return Array(try await LocalMachine.run(command, .longTimeout).utf8) } catch {
        throw Self.refusal("its \(quoted(name)) cannot be read (\(error))")
      }
    }
    try await self.init(members)
  }
}
