// Follows an operator's provider.yaml, edited in place or replaced by rename. It checks the path
// regularly, since a file watch would be lost with the inode. It reads a change only when the file
// was unchanged for one interval, so that it never sees an editor's half-written file.

package import Basics
package import Logging
import Membership
import Platform

/// Follows one provider.yaml.
package struct ProviderFilePoller {
  /// The time between checks.
  package static let pause = Duration.milliseconds(400)

  private let file: String
  private let logger: Logger
  /// The file's status at the last check, and when it was last read.
  private var lastStatus: FileStatus?
  private var lastReadStatus: FileStatus?
  private var complaint: String?

  package init(_ file: String, logger: Logger) {
    self.file = file
    self.logger = logger
  }

  /// Checks the file.
  /// - Returns: the servers, if the file changed, was unchanged since the last check, and is valid.
  ///   An invalid file is logged once, and the known servers stay.
  package mutating func look() -> [Address]? {
    let status = FileStatus(file, followingLinks: true)
    defer { lastStatus = status }
    guard status == lastStatus else { return nil }
    guard let status else {
      complain("\(file): it is not there; the servers known so far are used")
      return nil
    }
    guard status != lastReadStatus else { return nil }
    lastReadStatus = status
    do {
      let addresses = try Self.addresses(file)
      complaint = nil
      logger.info("\(addresses.count) API servers from \(file)")
      return addresses
    } catch {
      complain("\(error); the servers known so far are used")
      return nil
    }
  }

  /// Reads the file at once.
  /// - Throws: `Failure` with the file and the line.
  package mutating func begin() throws -> [Address] {
    lastStatus = FileStatus(file, followingLinks: true)
    lastReadStatus = lastStatus
    return try Self.addresses(file)
  }

  private mutating func complain(_ text: String) {
    if complaint != text { logger.warning("\(text)") }
    complaint = text
  }

  private static func addresses(_ file: String) throws -> [Address] {
    guard let bytes = try ProviderStore.read(file) else {
      throw Failure("\(file): it is not there", .damaged)
    }
    return try ProviderReader.addresses(bytes, file: file)
  }
}
