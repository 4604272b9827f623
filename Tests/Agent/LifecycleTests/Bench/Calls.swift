import Basics
import Fakes
import Membership
import Platform

/// Every call that the fake nodes make, and the one that a test disturbs.
final class Calls: Sendable {
  enum Fault: CaseIterable {
    /// It fails without an effect: once, or each time.
    case fails, keepsFailing
    /// It has no effect, and no answer until its timeout.
    case hangs
    /// It has its effect, but the caller gets an error.
    case answersLate
    /// It arrives twice.
    case isRepeated
  }

  enum Effect {
    /// It only reads from the node's own machine, or it changes something there.
    case reads, writes
    case crossesNetwork
  }

  /// The nth call of a name. Calls that run side by side have no order among each other.
  struct Call: Equatable, CustomStringConvertible {
    let name: String
    let number: Int
    let reach: Effect

    var description: String { "call \(number) of \"\(name)\"" }

    var faults: [Fault] {
      let failures: [Fault] = number == 1 ? [.fails, .keepsFailing] : [.fails]
      return switch reach {
      case .reads: failures
      case .writes: failures + [.answersLate]
      case .crossesNetwork: failures + [.answersLate, .hangs, .isRepeated]
      }
    }
  }

  private struct State {
    var made: [Call] = []
    var counts: [String: Int] = [:]
    var disturbance: (call: Call, fault: Fault)?
    var isRecording = false
  }

  private let state = Shared(State())
  /// The clock of all nodes. It starts at the real time, which the ids of commands have. As on a
  /// busy machine, short pauses take longer. That spares the runs most of their polling.
  let clock = FakeClock(wall: .now, sleep: .leaps(atLeast: .seconds(1.5)))

  var made: [Call] { state.value.made }

  /// Records the calls from now on, and disturbs one of them.
  func begin(disturbing disturbance: (call: Call, fault: Fault)?) {
    state.replace(by: State(disturbance: disturbance, isRecording: true))
  }

  /// Lets all later calls pass unseen.
  func end() { state.withLock { $0.isRecording = false } }

  /// Makes a call to the node's own machine.
  func local<Value>(_ name: String, _ reach: Effect = .reads, _ effect: () throws -> Value) throws
    -> Value
  {
    guard let fault = note(name, reach) else { return try effect() }
    if fault == .answersLate { _ = try effect() }
    throw Failure("the disk is on fire")
  }

  /// Makes a call that crosses the network.
  func remote<Value>(_ name: String, timeout: Duration, _ effect: () async throws -> Value)
    async throws -> Value
  {
    switch note(name, .crossesNetwork) {
    case nil: return try await effect()
    case .fails, .keepsFailing: throw Failure("the connection was refused", .unreachable)
    case .isRepeated:
      _ = try? await effect()
      return try await effect()
    case .answersLate: _ = try? await effect()
    case .hangs: break
    }
    _ = await clock.sleep(timeout)
    throw Failure("it did not answer in time", .timedOut)
  }

  private func note(_ name: String, _ reach: Effect) -> Fault? {
    state.withLock { state in
      guard state.isRecording else { return nil }
      let number = state.counts[name, default: 0] + 1
      state.counts[name] = number
      state.made.append(Call(name: name, number: number, reach: reach))
      guard let (call, fault) = state.disturbance, call.name == name else { return nil }
      return call.number == number || fault == .keepsFailing ? fault : nil
    }
  }
}
