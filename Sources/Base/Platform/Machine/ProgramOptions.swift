/// How a program is run.
package struct ProgramOptions: Sendable {
  package var input: [UInt8]
  package var limit: Duration
  /// The time between SIGTERM and SIGKILL when the program has to end.
  package var grace: Duration = .zero
  /// The environment, with lines like `NAME=value`.
  package var environment: [String] = [ChildProcess.searchPath]
  /// Further variables. Unlike arguments, they are hidden from other users of the machine.
  package var variables: [String: String] = [:]
  /// Its limit of open files; 0 for that of this process.
  package var openFiles: UInt64 = 0
  /// For output that only people read: both streams go into one, whose last bytes are kept.
  package var logSize: Int?
  /// Take the place of `input`, and of the collected output. They are closed at the start.
  package var inputPipe: Descriptor?
  package var outputPipe: Descriptor?
  /// Called with the process id.
  package var onStart: @Sendable (Int32) -> Void = { _ in }
  /// Gets the standard error so far, at least every 100 ms, and returns whether to end the program.
  package var mustStop: @Sendable ([UInt8]) -> Bool = { _ in false }
  /// The directory in which it runs as `LowPriorityCommand`; nil for an ordinary program.
  package private(set) var bulkDirectory: String?

  /// - Parameter inheritsEnvironment: whether it gets this process's variables, except PATH.
  package init(
    input: String = "", limit: Duration = .seconds(30), inheritsEnvironment: Bool = false
  ) {
    self.input = Array(input.utf8)
    self.limit = limit
    if inheritsEnvironment {
      environment += ChildProcess.environment().filter { !$0.hasPrefix("PATH=") }
    }
  }

  /// For what takes a moment on a server, and minutes on a small board with a slow card.
  package static let longTimeout: ProgramOptions = .init(limit: .seconds(300))
  /// The limit for work whose time grows with the data.
  package static let longest: Duration = .seconds(86_400)

  /// For a program that goes through whole volumes, and so runs with a low priority.
  package static func bulk(
    in directory: String = "/", limit: Duration = longest, input: String = ""
  )
    -> Self
  {
    var options = Self(input: input, limit: limit)
    options.bulkDirectory = directory
    options.grace = .seconds(5)
    return options
  }
}
