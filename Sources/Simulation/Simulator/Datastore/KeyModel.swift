/// One key, whose values are numbers that are never used twice.
struct KeyModel: SequentialModel {
  enum Action: Sendable {
    case create(Int)
    case update(from: Int, to: Int)
    case delete(Int)
    case read
  }
  enum Answer: Sendable {
    case done
    /// The current value: of a read, or because it is not the one that the action expects.
    case found(Int?)
  }

  let initial: Int? = nil

  func step(_ state: Int?, _ action: Action, _ answer: Answer?) -> Int?? {
    let (expected, next): (Int?, Int?)
    switch action {
    case .create(let value):
      expected = nil
      next = value
    case .update(let old, let new):
      expected = old
      next = new
    case .delete(let old):
      expected = old
      next = nil
    case .read:
      if case .found(let value) = answer, value != state { return .none }
      return .some(state)
    }
    switch answer {
    case .done: return state == expected ? .some(next) : .none
    case .found(let value): return value == state && state != expected ? .some(state) : .none
    case nil: return .some(state == expected ? next : state)
    }
  }
}
