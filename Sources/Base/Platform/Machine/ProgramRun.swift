import CLinux
import Glibc

/// One run of a program, on a thread that may block.
///
/// The program has a process group of its own, so that its children are ended with it. If it ends
/// by itself, its children go on, but their output is lost.
///
/// swift-subprocess does not do: a cancelled call waits until its child is dead, and a child that
/// waits for a disk does not die.
struct ProgramRun: Sendable {
  static let outputLimit = 32 << 20
  private static let pipeSize = 64 << 10

  let words: [String]
  let options: ProgramOptions
  /// Whether the caller's task was cancelled.
  let isAbandoned: Shared<Bool>
  private let deadline: Deadline

  init(words: [String], options: ProgramOptions, isAbandoned: Shared<Bool>) {
    self.words = words
    self.options = options
    self.isAbandoned = isAbandoned
    deadline = Deadline(after: options.limit)
  }

  /// Starts the program, and blocks until it is reaped.
  func finish() -> ProgramOutput {
    guard let output = Descriptor.pipe(size: Self.pipeSize),
      let errors = Descriptor.pipe(size: Self.pipeSize)
    else { return ProgramOutput(.unstarted(errno)) }
    let child = start(
      output: options.outputPipe ?? output.writing,
      errors: options.logSize == nil ? errors.writing : output.writing)
    let code = errno
    for end in [output.writing, errors.writing, options.inputPipe, options.outputPipe] {
      end?.close()
    }
    guard let child else { return ProgramOutput(.unstarted(code)) }
    options.onStart(child)

    var streams = [output.reading, errors.reading].map { Stream($0, keeping: options.logSize) }
    let forced = watch(child, &streams)
    // The child is not reaped yet, so the id of its group cannot have been reused.
    if forced != nil { kill(-child, SIGKILL) }
    let own = reap(child)
    return ProgramOutput(forced ?? own, text: streams[0].text, errors: streams[1].text)
  }

  /// Returns nil, with errno set, if it cannot be started.
  private func start(output: Descriptor, errors: Descriptor) -> Int32? {
    let bulk = options.bulkDirectory.map { LowPriorityCommand(words, in: $0) }
    let command = bulk?.words ?? words
    guard let program = command[0].contains("/") ? command[0] : SystemAccess().find(command[0])
    else {
      errno = ENOENT
      return nil
    }
    guard let input = options.inputPipe ?? inputFile() else { return nil }
    defer { input.close() }
    let variables = options.variables.merging(bulk?.variables ?? [:]) { given, _ in given }
    return ChildProcess.start(
      program, command,
      environment: variables.map { "\($0)=\($1)" } + options.environment, input: input.number,
      output: output.number, .ownGroup(openFiles: options.openFiles, errors: errors.number))
  }

  /// The input is a file in memory, which never blocks its writer.
  private func inputFile() -> Descriptor? {
    let file = Descriptor(clinux_memory_file("input"))
    guard file.number >= 0, FileSystem.write(options.input, to: file.number) else { return nil }
    lseek(file.number, 0, SEEK_SET)
    return file
  }

  /// Collects the output until the child has ended.
  /// - Returns: why it had to end; nil if it ended by itself.
  private func watch(_ child: Int32, _ streams: inout [Stream]) -> ProgramOutput.Ending? {
    let process = Descriptor(clinux_watch_process(child))
    defer { process.close() }
    var forced: (ending: ProgramOutput.Ending, kill: Deadline)?
    while true {
      var waits = (streams.map(\.pipe) + [process]).map {
        pollfd(fd: $0.number, events: Int16(POLLIN), revents: 0)
      }
      // Without a descriptor for the process, nothing else tells of its end.
      poll(&waits, nfds_t(waits.count), process.number >= 0 ? 100 : 10)
      let hasEnded = clinux_child_ended(child) != 0
      for place in streams.indices { streams[place].collect() }
      if hasEnded {
        return forced?.ending ?? (streams.contains(where: \.isFlooded) ? .flooded : nil)
      }
      if forced == nil, let ending = reasonToEnd(streams) {
        forced = (ending, Deadline(after: options.grace))
        kill(-child, SIGTERM)
      }
      if forced?.kill.hasPassed == true { kill(-child, SIGKILL) }
    }
  }

  private func reasonToEnd(_ streams: [Stream]) -> ProgramOutput.Ending? {
    if deadline.hasPassed { return .timedOut }
    if streams.contains(where: \.isFlooded) { return .flooded }
    return isAbandoned.value || options.mustStop(streams[1].bytes) ? .stopped : nil
  }

  /// An end that is not known counts as a failure.
  private func reap(_ child: Int32) -> ProgramOutput.Ending {
    var status: Int32 = 0
    var reaped = waitpid(child, &status, 0)
    while reaped < 0, errno == EINTR { reaped = waitpid(child, &status, 0) }
    let signal = status & 0x7f
    return reaped < 0 || signal != 0 ? .signalled(signal) : .exited(status >> 8 & 0xff)
  }

  /// What has come through one pipe.
  private struct Stream {
    let pipe: Descriptor
    private let tail: Int?
    private(set) var bytes: [UInt8] = []
    private var chunk = [UInt8](repeating: 0, count: pipeSize)

    init(_ pipe: Descriptor, keeping tail: Int?) {
      self.pipe = pipe
      self.tail = tail
      _ = fcntl(pipe.number, F_SETFL, O_NONBLOCK)
    }

    var isFlooded: Bool { bytes.count > outputLimit }
    var text: String { String(decoding: bytes.suffix(tail ?? bytes.count), as: UTF8.self) }

    /// Reads at most 1 MiB, so that endless output cannot put off the time limit.
    mutating func collect() {
      for _ in 0..<16 where pipe.number >= 0 {
        let count = read(pipe.number, &chunk, chunk.count)
        if count < 0, errno == EAGAIN { return }
        guard count > 0, !isFlooded else { return pipe.close() }
        bytes += chunk[..<count]
        if let tail, bytes.count > 4 * tail { bytes.removeFirst(bytes.count - tail) }
      }
    }
  }
}
