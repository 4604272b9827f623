import Basics
package import Logging
package import NodeKit
package import Platform

/// Follows args/apiserver-proxy. Like `ProviderFilePoller`, it reads a change only when the file
/// was unchanged for one interval. An editor's empty file would otherwise mean the defaults, with
/// which the agent overwrites provider.yaml.
package struct ProxyArgumentsPoller {
  private let directory: DataDirectory
  private let logger: Logger
  /// The file's status at the last check, and when it was last read.
  private var lastStatus: FileStatus?
  private var lastReadStatus: FileStatus?

  package init(_ directory: DataDirectory, logger: Logger) {
    self.directory = directory
    self.logger = logger
  }

  /// Reads the file at once.
  /// - Throws: `Failure` with the file and the line.
  package mutating func begin() throws(Failure) -> ProxyArguments {
    lastStatus = FileStatus(directory.proxyArguments, followingLinks: true)
    return try read()
  }

  /// Checks the file.
  /// - Returns: the flags, if the file changed, was unchanged since the last check, and is valid.
  ///   An invalid file is logged once.
  package mutating func look() -> ProxyArguments? {
    let status = FileStatus(directory.proxyArguments, followingLinks: true)
    guard exchange(&lastStatus, with: status) == status, status != lastReadStatus else {
      return nil
    }
    do { return try read() } catch {
      logger.warning("\(error); the flags known so far are used")
      return nil
    }
  }

  private mutating func read() throws(Failure) -> ProxyArguments {
    lastReadStatus = lastStatus
    let arguments = try ProxyArguments.load(directory)
    for flag in arguments.unknownFlags { logger.warning("\(flag)") }
    return arguments
  }
}
