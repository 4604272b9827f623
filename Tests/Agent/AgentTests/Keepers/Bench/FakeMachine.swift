import Basics
import Fakes
import Foundation
import Membership
import Platform

/// A machine in a temporary directory, on which a test can disturb any call. Paths outside that
/// directory lead into it, and programs are `FakePrograms`.
final class FakeMachine: MachineAccess {
  enum Fault: CaseIterable {
    case fails, hangs
    /// A line on standard error, or on standard output.
    case warns, chatters

    var isNoise: Bool { self == .warns || self == .chatters }
  }

  struct Call {
    let name: String
    let isProgram: Bool
    let isChange: Bool
  }

  /// What a call says that fails.
  static let words = "the disk is on fire"
  private static let noise = "ERROR: ld.so: object 'libx.so' cannot be preloaded: ignored.\n"

  let base = NSTemporaryDirectory() + "muster-machine-" + UUID().uuidString
  let clock = FakeClock.forKeepers()
  /// What the kernel, containerd and the target have.
  let facts = Shared<[String: String]>([:])
  /// Whether the disk has enough room only with at most one volume in its trash.
  let isCrowded = Shared(false)
  /// The free bytes of a crowded disk, whatever its trash has.
  let freeBytes = Shared<Int?>(nil)
  /// Of a million.
  let freeInodes = Shared(900_000)
  let calls = Shared<[Call]>([])
  private let disturbance = Shared<(number: Int, fault: Fault)?>(nil)

  /// As in the agent, a pipe without a reader fails the write.
  init() { signal(SIGPIPE, SIG_IGN) }

  deinit { try? FileManager.default.removeItem(atPath: base) }

  /// Counts the calls anew, and disturbs one of them, and from then on all like it.
  func disturb(_ call: (number: Int, fault: Fault)?) {
    calls.replace(by: [])
    disturbance.replace(by: call)
  }

  private func begin(_ text: String, isProgram: Bool = false, isChange: Bool, limit: Duration)
    -> Fault?
  {
    let name = text.replacingOccurrences(of: base, with: "")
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
  func request(_ name: String, isChange: Bool = false) throws {
    switch begin(name, isChange: isChange, limit: .seconds(5)) {
    case .fails: throw Failure(Self.words)
    case .hangs: throw Failure("it did not answer in time", .timedOut)
    default: break
    }
  }

  /// Makes a request that changes something, and leaves a fact of that name.
  func work(_ name: String) throws {
    try request(name, isChange: true)
    facts.withLock { $0[name] = "done" }
  }

  func run(_ words: [String], _ options: ProgramOptions) async -> ProgramOutput {
    let program = FakePrograms(machine: self, words: words, options: options)
    let name = (words + program.lines.prefix(1)).joined(separator: " ")
    let fault = begin(name, isProgram: true, isChange: !program.onlyReads, limit: options.limit)
    // Here, a namespace counts as mounted if its file is there.
    if words[0] == "unshare", fault?.isNoise == false {
      unlink(path(String(words[1].drop { $0 != "/" })))
    }
    if fault == .hangs { return ProgramOutput(.timedOut) }
    if fault == .fails { return ProgramOutput(.exited(2), errors: "\(Self.noise)\(Self.words)\n") }
    var output = await program.run()
    if fault == .warns { output.errors = Self.noise + output.errors }
    if fault == .chatters { output.text = Self.noise + output.text }
    return output
  }

  func perform<Value: Sendable>(
    _ call: PathCall, _ body: @escaping @Sendable (String) throws -> Value
  ) async throws -> Value {
    let name = "\(call.isChange ? "change" : "read") \(call.path)"
    switch begin(name, isChange: call.isChange, limit: call.limit) {
    case .fails: throw Failure(Self.words)
    case .hangs: throw call.timeout
    default:
      // Only the pipe to tar blocks, and tar needs a thread of the tasks to start.
      guard ["/work/", "/transfers/"].contains(where: call.path.contains) else {
        return try body(path(call.path))
      }
      return try await SystemAccess().perform(call, body)
    }
  }

  func find(_ program: String) -> String? {
    program == "firewall-cmd" && facts.value["firewalld"] == nil ? nil : program
  }
  func device(_ name: String) -> UInt32? { facts.value["device \(name)"].map { _ in 1 } }

  func space(at path: String) throws -> DiskSpace {
    var disk = try SystemAccess().space(at: base)
    let trashed = try PathReader.names(in: base + "/data-volumes/trash").count
    disk.size = isCrowded.value ? 100 << 20 : 100 << 30
    disk.free = isCrowded.value ? freeBytes.value ?? (11 - 3 * trashed) << 20 : 90 << 30
    disk.inodes = 1_000_000
    disk.freeInodes = freeInodes.value
    return disk
  }

  // MARK: Files

  func path(_ path: String) -> String {
    path.hasPrefix("/") && !path.hasPrefix(base) ? base + path : path
  }

  /// Returns the text of a file; empty if there is none.
  func text(of file: String) -> String {
    do { return try PathReader.text(of: path(file)) ?? "" } catch { return "\(error)" }
  }

  func write(_ text: String, to file: String) throws {
    try FileManager.default.createDirectory(
      atPath: FileSystem.parent(of: path(file)), withIntermediateDirectories: true)
    try Data(text.utf8).write(to: URL(filePath: path(file)))
  }

  /// The facts, and each file with its text, unless that depends on the time.
  var state: [String: String] {
    var state = facts.value
    var open = [""]
    while let name = open.popLast() {
      guard FileStatus(base + name)?.kind != .directory else {
        do { open += try PathReader.names(in: base + name).map { "\(name)/\($0)" } } catch {
          state[name] = "\(error)"
        }
        continue
      }
      let hasTimes = ["/history/", "/imported/", "trash-ages", "backups.json", ".log"].contains(
        where: name.contains)
      state[name] = hasTimes ? "" : text(of: name).replacingOccurrences(of: base, with: "")
    }
    return state
  }
}
