import Basics
import Glibc
package import Membership
import NodeKit
import Platform

/// A Debian package or a tar file of muster, as an operator has named it.
package struct PackageFile: Sendable {
  package let path: String
  package let format: MusterPackage.Format
  package let version: String
  package let architecture: String

  /// Returns whether a path has the ending of such a file.
  package static func isNamed(by path: String) -> Bool {
    path.hasSuffix(".deb") || path.hasSuffix(".tar.gz")
  }

  /// Finds out what a file is. Each node checks that with the program in it.
  package init(at typed: String) async throws {
    let shown = escapedForDisplay(typed)
    // Child programs run in another directory.
    let path = DataDirectory.absolute(typed)
    guard access(path, R_OK) == 0 else {
      throw Failure(Failure.system("read", shown).message, .usage)
    }
    self.path = path
    format = path.hasSuffix(".deb") ? .deb : .tar
    let words: [String]
    if format == .deb {
      let fields = "--showformat=${Package} ${Version} ${Architecture}"
      words = try await LocalMachine.run(["dpkg-deb", "--show", fields, "--", path])
        .split(separator: " ").map(String.init)
    } else {
      let name = (path.split(separator: "/").last ?? "").split(separator: "-")
      words = name.filter { $0 != "linux" }.map {
        $0.hasSuffix(".gz") ? String($0.prefix { $0.isLetter || $0.isNumber }) : String($0)
      }
    }
    guard words.count == 3, words[0] == "muster", MusterRelease.numbers(of: words[1]) != nil,
      Tarball.isArchitecture(words[2])
    else {
      let example = format.fileName(version: "VERSION", architecture: "ARCH")
      throw Failure("\(shown) is no release of muster. Name a file like \(example)", .usage)
    }
    version = words[1]
    architecture = words[2]
  }

  /// Returns enough of it for a check that fetches nothing.
  package func describe(for store: TarballStore) throws -> MusterPackage {
    MusterPackage(format, file: try store.describe(path, for: [architecture]))
  }

  /// Copies it into a store, from which the other nodes fetch it.
  package func share(in store: TarballStore) throws -> MusterPackage {
    do {
      let source = open(path, O_RDONLY | O_CLOEXEC)
      guard source >= 0 else { throw Failure.system("read", "it") }
      defer { close(source) }
      let copy = try store.takeIn(from: source)
      defer { unlink(copy) }
      return MusterPackage(format, file: try store.adopt(copy, for: [architecture]))
    } catch let error as Failure {
      throw Failure("cannot use \(escapedForDisplay(path)): \(error)", error.exitCode)
    }
  }
}
