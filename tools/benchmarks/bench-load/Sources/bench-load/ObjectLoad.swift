// Clients like kube-apiservers, each with one request open at any time: how many operations a second
// a server of etcd's API answers.

import NIOCore

#if canImport(Glibc)
  import Glibc
#endif

struct ObjectLoad: Sendable {
  enum Operation: String {
    case create
    case update
    case get
    /// All objects in pages of 500.
    case list
    /// All keys in one answer, as a kube-apiserver asks for them to estimate sizes.
    case keys

    var method: GRPCConnection.Method {
      self == .create || self == .update ? .transaction : .range
    }
  }

  var operation: Operation
  var servers: [String]
  /// Of all keys, like `/registry/pods/`.
  var prefix: String
  /// What is written.
  var value: [UInt8]
  var clients: Int
  var nanoseconds: UInt64
  /// How many operations at most.
  var count: Int
  /// The load also ends when there is a file at this path.
  var stop: String?

  /// Clients share connections, as those of Kubernetes do.
  private static let maxConnections = 16

  struct Outcome: Sendable {
    var round: Round
    var begin: Moment
    var end: Moment
  }

  func run(on loop: any EventLoop) throws -> Outcome {
    let needsObjects = operation != .create && operation != .keys
    let objects = needsObjects ? try listKeys(on: loop) : []
    guard !needsObjects || objects.count >= clients else {
      throw Usage("\(prefix) has fewer objects than there are clients: create some first")
    }
    let connections = try (0..<min(clients, Self.maxConnections)).map {
      try GRPCConnection.connect(
        to: servers[$0 % servers.count], for: operation.method, on: loop)
    }
    return try loop.flatSubmit {
      let finished = loop.makePromise(of: Outcome.self)
      let run = ObjectRun(self, finished, on: loop)
      for client in 0..<clients {
        let own = stride(from: client, to: objects.count, by: clients).map { objects[$0] }
        ObjectClient(connections[client % connections.count].value, run, client, own).proceed()
      }
      return finished.futureResult
    }.wait()
  }

  /// Asks for the keys of all objects, without their values.
  private func listKeys(on loop: any EventLoop) throws -> [StoredObject] {
    try Self.read(ObjectRequest.keys(of: prefix), from: servers[0], on: loop).objects.map {
      StoredObject($0)
    }
  }

  /// Sends one `RangeRequest` and waits for the answer.
  static func read(
    _ request: [UInt8], from server: String, on loop: any EventLoop
  ) throws -> PageAnswer {
    let connection = try GRPCConnection.connect(to: server, for: .range, on: loop)
    return try loop.flatSubmit {
      let answered = loop.makePromise(of: PageAnswer.self)
      connection.value.call(request) { answered.completeWith($0.map(PageAnswer.init)) }
      return answered.futureResult
    }.wait()
  }
}

/// What the clients of one run share, on their event loop.
private final class ObjectRun {
  let load: ObjectLoad
  private let finished: EventLoopPromise<ObjectLoad.Outcome>
  private let begin = Moment()
  private var round = Round()
  private var running: Int
  private var started = 0
  private var isStopped = false
  /// Different in each run, so that no object exists yet.
  private let id = String(wallClock(), radix: 36)
  private var created = 0

  init(
    _ load: ObjectLoad, _ finished: EventLoopPromise<ObjectLoad.Outcome>, on loop: any EventLoop
  ) {
    self.load = load
    self.finished = finished
    running = load.clients
    if let stop = load.stop { look(for: stop, on: loop) }
  }

  private func look(for file: String, on loop: any EventLoop) {
    isStopped = access(file, F_OK) == 0
    guard !isStopped else { return }
    loop.assumeIsolated().scheduleTask(in: .milliseconds(5)) { self.look(for: file, on: loop) }
  }

  /// Returns whether a client may start another operation.
  func start() -> Bool {
    guard !isStopped, started < load.count, now() - begin.time < load.nanoseconds else {
      return false
    }
    started += 1
    return true
  }

  func newKey() -> [UInt8] {
    created += 1
    let namespace = created % 100
    return Array("\(load.prefix)namespace-\(namespace)/object-\(id)-\(created)".utf8)
  }

  func succeeded(since sent: UInt64) {
    round.committed += 1
    round.latencies.append(now() - sent)
  }

  func failed(_ reason: String) {
    round.failed += 1
    if round.firstFailure == nil { round.firstFailure = reason }
  }

  func clientEnded() {
    running -= 1
    guard running == 0 else { return }
    finished.succeed(ObjectLoad.Outcome(round: round, begin: begin, end: Moment()))
  }
}

/// Sends a request as soon as the last one is answered.
private final class ObjectClient {
  private let connection: GRPCConnection
  private let run: ObjectRun
  /// The objects that only this client changes.
  private var objects: [StoredObject]
  private var turn: Int
  private var sent: UInt64 = 0

  init(_ connection: GRPCConnection, _ run: ObjectRun, _ number: Int, _ objects: [StoredObject]) {
    self.connection = connection
    self.run = run
    self.objects = objects
    turn = number
  }

  func proceed() {
    guard connection.isOpen, run.start() else { return run.clientEnded() }
    sent = now()
    // 7919 is a prime number: objects are taken in no order, and all are.
    turn += 7919
    let place = objects.isEmpty ? 0 : turn % objects.count
    switch run.load.operation {
    case .create:
      let object = StoredObject(key: run.newKey(), revision: 0)
      connection.call(ObjectRequest.put(object, run.load.value)) { answer in
        self.finish(answer) { PutAnswer($0).succeeded ? nil : "the object exists already" }
      }
    case .update:
      connection.call(ObjectRequest.put(objects[place], run.load.value)) { answer in
        self.finish(answer) {
          let answer = PutAnswer($0)
          self.objects[place].revision = answer.revision
          return answer.succeeded ? nil : "the object had another revision"
        }
      }
    case .get:
      connection.call(ObjectRequest.get(objects[place].key)) { answer in
        self.finish(answer) { PageAnswer($0).objects.count == 1 ? nil : "the object is missing" }
      }
    case .list: list(from: Array(run.load.prefix.utf8), at: 0)
    case .keys:
      connection.call(ObjectRequest.keys(of: run.load.prefix)) { answer in
        self.finish(answer) { PageAnswer($0).objects.isEmpty ? "there are no keys" : nil }
      }
    }
  }

  /// Asks for the other pages at the revision of the first one.
  private func list(from key: [UInt8], at revision: UInt64) {
    let request = ObjectRequest.page(from: key, of: run.load.prefix, at: revision, limit: 500)
    connection.call(request) { answer in
      if case .success(let message) = answer {
        let page = PageAnswer(message)
        if let next = page.next {
          return self.list(from: next, at: revision > 0 ? revision : page.revision)
        }
      }
      self.finish(answer) { _ in nil }
    }
  }

  /// Counts the operation, and goes on.
  /// - Parameter problem: Returns what is wrong with an answer.
  private func finish(
    _ answer: Result<[UInt8], any Error>, problem: ([UInt8]) -> String?
  ) {
    switch answer {
    case .success(let message):
      if let problem = problem(message) {
        run.failed(problem)
      } else {
        run.succeeded(since: sent)
      }
    case .failure(let failure): run.failed("\(failure)")
    }
    proceed()
  }
}
