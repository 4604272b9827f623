// The load generator of tools/bench; what it measures is said there. It prints `name=value` words.

import NIOCore
import NIOPosix

#if canImport(Glibc)
  import Glibc
#endif

struct Usage: Error, CustomStringConvertible {
  let description: String
  init(_ text: String) { description = text }
}

@main
enum BenchLoad {
  static let help = """
    usage: bench-load load     PEER --servers H:P,... --cert FILE --key FILE
                               [--clients N] [--seconds S] [--count N]
           bench-load failover PEER --servers H:P,... --cert FILE --key FILE
                               --process PID [--signal kill|stop]
           bench-load steady   PEER --servers H:P,... --cert FILE --key FILE --stop FILE
                               [--clients N]
           bench-load follow   muster --servers H:P --cert FILE --key FILE [--clients N]
           bench-load objects  create|update|get|list|keys|watch --servers H:P,... [--prefix KEY]
                               [--clients N] [--seconds S] [--count N] [--stop FILE] [--watches N]
                               [--bytes N]
           bench-load objects  position --servers H:P
           bench-load objects  failover --servers H:P,... --process PID
    PEER is muster or etcd; --servers of failover are the survivors; steady asks until there is
    a file at --stop. objects needs servers of etcd's API without TLS; watch counts the events of
    updates; keys lists all keys in one answer; position prints the revision and Raft's term.
    """

  static func main() {
    // A connection that a killed server leaves behind is an error of that connection alone.
    signal(SIGPIPE, SIG_IGN)
    do {
      try run(Array(CommandLine.arguments.dropFirst()))
    } catch {
      print("bench-load: \(error)")
      exit(1)
    }
  }

  private static func run(_ arguments: [String]) throws {
    guard arguments.count >= 2 else { throw Usage(help) }
    let options = try Options(arguments[2...])
    let group = MultiThreadedEventLoopGroup(numberOfThreads: 1)
    defer { try? group.syncShutdownGracefully() }
    if arguments[0] == "objects" {
      return print(try runObjects(arguments[1], options, on: group.next()))
    }
    guard let peer = Peer(rawValue: arguments[1]) else { throw Usage(help) }
    let access = try Access(
      peer, certificate: try options.text("cert"), key: try options.text("key"))
    let servers = try options.servers
    switch arguments[0] {
    case "load":
      let clients = Int(try options.number("clients", 1))
      let (round, nanoseconds) = try Load.run(
        access, servers: servers, clients: max(1, clients),
        nanoseconds: UInt64(try options.number("seconds", 2) * 1e9),
        count: Int(try options.number("count", 1e9 - 1)), on: group.next())
      print(round.words(nanoseconds, processorTime: Moment().processorTime))
    case "failover":
      let signal = options["signal"] == "stop" ? SIGSTOP : SIGKILL
      let time = try Failover.run(
        access, survivors: servers, process: try options.process, signal: signal, on: group.next())
      print(time.map { "milliseconds=\($0 / 1_000_000)" } ?? "milliseconds=none")
    case "steady":
      print(
        try Steady.run(
          access, servers: servers, clients: max(1, Int(try options.number("clients", 6))),
          stop: try options.text("stop"), on: group.next()))
    case "follow":
      try Following.run(
        access, server: servers[0], count: Int(try options.number("clients", 1)), on: group.next())
    default: throw Usage(help)
    }
  }

  /// Runs a load on servers of etcd's API, and returns the results.
  private static func runObjects(
    _ operation: String, _ options: Options, on loop: any EventLoop
  ) throws -> String {
    if operation == "failover" {
      let time = try ObjectFailover.run(
        survivors: try options.servers, process: try options.process, on: loop)
      return "milliseconds=\(time.map { "\($0 / 1_000_000)" } ?? "none")"
    }
    if operation == "position" {
      let answer = try ObjectLoad.read(
        ObjectRequest.get([0]), from: try options.servers[0], on: loop)
      return "revision=\(answer.revision) term=\(answer.term)"
    }
    let bytes = Int(try options.number("bytes", 1024))
    guard (4...15_000).contains(bytes) else { throw Usage("--bytes is from 4 to 15000") }
    let isWatch = operation == "watch"
    guard let operation = isWatch ? .update : ObjectLoad.Operation(rawValue: operation) else {
      throw Usage(help)
    }
    let load = ObjectLoad(
      operation: operation, servers: try options.servers,
      prefix: options["prefix"] ?? "/registry/pods/", value: ObjectRequest.value(bytes: bytes),
      clients: max(1, Int(try options.number("clients", 1))),
      nanoseconds: UInt64(try options.number("seconds", 2) * 1e9),
      count: Int(try options.number("count", 1e9 - 1)), stop: options["stop"])
    let (events, outcome) =
      isWatch
      ? try ObjectWatch(load: load, watches: Int(try options.number("watches", 100))).run(on: loop)
      : (nil, try load.run(on: loop))
    return outcome.round.words(
      outcome.end.time - outcome.begin.time, of: events,
      processorTime: outcome.end.processorTime - outcome.begin.processorTime)
  }
}

/// The options of the command line, each with a value.
private struct Options {
  private var values: [String: String] = [:]

  init(_ words: ArraySlice<String>) throws {
    var rest = words
    while let name = rest.popFirst() {
      guard name.hasPrefix("--"), let value = rest.popFirst() else { throw Usage(BenchLoad.help) }
      values[String(name.dropFirst(2))] = value
    }
  }

  subscript(name: String) -> String? { values[name] }

  func text(_ name: String) throws -> String {
    guard let value = values[name] else { throw Usage("--\(name) is missing\n\(BenchLoad.help)") }
    return value
  }

  func number(_ name: String, _ usual: Double) throws -> Double {
    guard let text = values[name] else { return usual }
    guard let value = Double(text), value >= 0, value < 1e9 else {
      throw Usage("--\(name) \(text) is not a number")
    }
    return value
  }

  var servers: [String] {
    get throws { try text("servers").split(separator: ",").map(String.init) }
  }

  var process: pid_t {
    get throws {
      guard let process = pid_t(try text("process")), process > 1 else {
        throw Usage("--process is not a process id")
      }
      return process
    }
  }
}

extension Round {
  /// The results as `name=value`.
  /// - Parameters:
  ///   - events: What is counted instead of the requests.
  ///   - processorTime: Microseconds that this process used.
  fileprivate func words(
    _ nanoseconds: UInt64, of events: Int? = nil, processorTime: Double
  ) -> String {
    let seconds = Double(nanoseconds) / 1e9
    let committed = events ?? committed
    var words = [
      "committed=\(committed)", "failed=\(failed)",
      "rate=\(Int((Double(committed) / seconds).rounded()))",
      "p50=\(Int(microseconds(0.5)))", "p99=\(Int(microseconds(0.99)))",
      "longest=\(Int(microseconds(1)))",
      "client_cpu=\(Int(processorTime / Double(max(1, committed + failed))))",
    ]
    if let why = firstFailure {
      words.append("failure=\(why.filter { !$0.isWhitespace }.prefix(160))")
    }
    return words.joined(separator: " ")
  }
}

/// The time, and how much of it this process has used.
struct Moment {
  /// Nanoseconds of the monotonic clock.
  let time = now()
  /// Microseconds.
  let processorTime: Double

  init() {
    var used = timespec()
    clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &used)
    processorTime = Double(used.tv_sec) * 1e6 + Double(used.tv_nsec) / 1e3
  }
}

/// Milliseconds since 1970-01-01 UTC.
func wallClock() -> UInt64 {
  var time = timespec()
  clock_gettime(CLOCK_REALTIME, &time)
  return UInt64(time.tv_sec) * 1000 + UInt64(time.tv_nsec) / 1_000_000
}
