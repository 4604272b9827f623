import Basics
import Foundation
package import Platform

/// A machine for tests, on which a test can disturb any call. Its programs and disks are those of a
/// `FakeSystem`.
package final class FakeMachine: MachineAccess {
  package enum Fault: CaseIterable, Sendable {
    case fails, hangs
    /// A line on standard error, or on standard output.
    case warns, chatters

    package var isNoise: Bool { self == .warns || self == .chatters }
  }

  package struct Call: Sendable {
    package let name: String
    package let isProgram: Bool
    package let isChange: Bool
  }

  /// What a call says that fails.
  package static let words = "the disk is on fire"
  private static let noise = "ERROR: ld.so: object 'libx.so' cannot be preloaded: ignored.\n"

  /// The directory into which all paths lead; empty if the machine has the real files.
  package let base: String
  package let clock: FakeClock
  /// What the kernel, containerd and the target have. A network device is `device NAME`.
  package let facts = Shared<[String: String]>([:])
  package let calls = Shared<[Call]>([])
  private let disturbance = Shared<(number: Int, fault: Fault)?>(nil)
  private let system: any FakeSystem

  /// - Parameters:
  ///   - hasOwnFiles: whether all paths lead into a temporary directory.
  ///   - clock: a call that hangs moves it to the call's limit.
  package init(_ system: any FakeSystem, hasOwnFiles: Bool, clock: FakeClock = FakeClock()) {
    self.system = system
    self.clock = clock
    base = hasOwnFiles ? NSTemporaryDirectory() + "muster-machine-" + UUID().uuidString : ""
  }

  deinit { if !base.isEmpty { try? FileManager.default.removeItem(atPath: base) } }

  /// Runs a test on this machine.
  package func use<Value>(_ body: () async throws -> Value) async rethrows -> Value {
    try await LocalMachine.$access.withValue(self, operation: body)
  }

  /// Counts the calls anew, and disturbs one of them, and from then on all like it.
  package func disturb(_ call: (number: Int, fault: Fault)?) {
    calls.replace(by: [])
    disturbance.replace(by: call)
  }

  private func begin(_ text: String, isProgram: Bool = false, isChange: Bool, limit: Duration)
    -> Fault?
  {
    let name = base.isEmpty ? text : text.replacingOccurrences(of: base, with: "")
    let fault = calls.withLock { calls -> Fault? in
      calls.append(Call(name: name, isProgram: isProgram, isChange: isChange))
      guard let (number, fault) = disturbance.value, number < calls.count,
        calls[number].name == name
      else { return nil }
      return fault
    }
    if fault == .hangs { clock.advance(by: limit) }
    return fault
  }

  /// Counts a request to the cluster as a call, too.
  package func request(_ name: String, isChange: Bool = false) throws {
    switch begin(name, isChange: isChange, limit: .seconds(5)) {
    case .fails: throw Failure(Self.words)
    case .hangs: throw Failure("it did not answer in time", .timedOut)
    default: break
    }
  }

  /// Makes a request that changes something, and leaves a fact of that name.
  package func work(_ name: String) throws {
    try request(name, isChange: true)
    facts.withLock { $0[name] = "done" }
  }

  package func run(_ words: [String], _ options: ProgramOptions) async -> ProgramOutput {
    let input = String(decoding: options.input, as: UTF8.self).split(separator: "\n").prefix(1)
    let name = (words + input.map(String.init)).joined(separator: " ")
    let isChange = !system.onlyReads(words, options, on: self)
    let fault = begin(name, isProgram: true, isChange: isChange, limit: options.limit)
    if fault?.isNoise == false { system.abort(words, on: self) }
    if fault == .hangs { return ProgramOutput(.timedOut) }
    if fault == .fails { return ProgramOutput(.exited(2), errors: "\(Self.noise)\(Self.words)\n") }
    var output = await system.run(words, options, on: self)
    if fault == .warns { output.errors = Self.noise + output.errors }
    if fault == .chatters { output.text = Self.noise + output.text }
    return output
  }

  package func perform<Value: Sendable>(
    _ call: PathCall, _ body: @escaping @Sendable (String) throws -> Value
  ) async throws -> Value {
    let name = "\(call.isChange ? "change" : "read") \(call.path)"
    switch begin(name, isChange: call.isChange, limit: call.limit) {
    case .fails: throw Failure(Self.words)
    case .hangs: throw call.timeout
    default:
      guard system.blocks(at: call.path) else { return try body(path(call.path)) }
      return try await SystemAccess().perform(call, body)
    }
  }

  package func find(_ program: String) -> String? {
    system.isInstalled(program, on: self) ? program : nil
  }
  package func device(_ name: String) -> UInt32? { facts.value["device \(name)"].map { _ in 1 } }

  package func space(at path: String) throws -> DiskSpace { try system.space(at: path, on: self) }

  // MARK: Files

  package func path(_ path: String) -> String {
    path.hasPrefix("/") && !path.hasPrefix(base) ? base + path : path
  }

  /// Returns the text of a file; empty if there is none.
  package func text(of file: String) -> String {
    do { return try PathReader.text(of: path(file)) ?? "" } catch { return "\(error)" }
  }

  package func write(_ text: String, to file: String) throws {
    try FileManager.default.createDirectory(
      atPath: FileSystem.parent(of: path(file)), withIntermediateDirectories: true)
    try Data(text.utf8).write(to: URL(filePath: path(file)))
  }
}
