// Checks whether a history of concurrent operations is linearizable.
//
// This is the search of Wing and Gong with Lowe's memoization. An operation may come next if no
// other pending one was answered before it was requested. Each combination of completed operations
// and resulting state is tried once. The checker works with any model.

/// A client's operation and its answer.
package struct TimedOperation<Action: Sendable, Answer: Sendable>: Sendable {
  package var action: Action
  /// Nil if the client got none: the operation may have taken effect at any later time, or never.
  package var answer: Answer?
  /// When the operation was requested, in any unit.
  package var startTime: UInt64
  /// When it was answered, in the same unit. Ignored without an answer.
  package var endTime: UInt64

  package init(_ action: Action, _ answer: Answer?, from start: UInt64, to end: UInt64 = .max) {
    self.action = action
    self.answer = answer
    startTime = start
    endTime = answer == nil ? .max : end
  }
}

/// The sequential behavior of an object.
package protocol SequentialModel: Sendable {
  associatedtype State: Hashable
  associatedtype Action: Sendable
  associatedtype Answer: Sendable

  /// The state before any operation.
  var initial: State { get }
  /// Returns the state after an action with this answer; nil if the answer is impossible in
  /// `state`.
  /// - Parameter answer: Nil allows any answer.
  func step(_ state: State, _ action: Action, _ answer: Answer?) -> State?
}

/// Checks histories against a model.
package struct LinearizabilityChecker<Model: SequentialModel> {
  package enum Verdict: Sendable, Equatable {
    case linearizable
    case notLinearizable
    /// The limit was reached before the search ended.
    case undecided
  }
  package typealias Operation = TimedOperation<Model.Action, Model.Answer>

  private struct Position: Hashable {
    var done: [UInt64]
    var state: Model.State
  }

  private let model: Model
  private let limit: Int

  /// - Parameter limit: The maximum number of positions to visit.
  package init(_ model: Model, limit: Int = 1_000_000) {
    self.model = model
    self.limit = limit
  }

  /// - Parameter history: The operations, in any order.
  package func check(_ history: [Operation]) -> Verdict {
    let operations = history.sorted { ($0.startTime, $0.endTime) < ($1.startTime, $1.endTime) }
    let start = Position(
      done: Array(repeating: 0, count: operations.count / 64 + 1), state: model.initial)
    var seen: Set<Position> = [start]
    var open = [start]
    while let position = open.popLast() {
      func isDone(_ place: Int) -> Bool { position.done[place / 64] >> (place % 64) & 1 == 1 }
      // An operation requested after the first answer of the others must wait for that one.
      var end = UInt64.max
      var isComplete = true
      for place in operations.indices where !isDone(place) && operations[place].answer != nil {
        isComplete = false
        end = min(end, operations[place].endTime)
      }
      if isComplete { return .linearizable }
      for place in operations.indices.reversed()
      where operations[place].startTime <= end && !isDone(place) {
        let operation = operations[place]
        guard let state = model.step(position.state, operation.action, operation.answer) else {
          continue
        }
        var next = Position(done: position.done, state: state)
        next.done[place / 64] |= 1 << (place % 64)
        if seen.insert(next).inserted { open.append(next) }
      }
      if seen.count > limit { return .undecided }
    }
    return .notLinearizable
  }
}
