import Raft
import Testing

@testable import Membership

@Suite("Shared array")
struct SharedArrayTests {
  @Test(
    "It behaves like an array, and changes do not affect copies",
    arguments: 1...8 as ClosedRange<UInt64>)
  func model(seed: UInt64) {
    var random = SplitMix64(seed: seed)
    var array: SharedArray<[Int]> = []
    var model: [[Int]] = []
    var copies: [(SharedArray<[Int]>, [[Int]])] = []
    for step in 0..<600 {
      if model.isEmpty || Int.random(in: 0..<4, using: &random) > 0 {
        array.append([step])
        model.append([step])
      } else {
        let place = Int.random(in: model.indices, using: &random)
        array.update(place) { $0.append(step) }
        model[place].append(step)
      }
      if step.isMultiple(of: 50) { copies.append((array, model)) }
      let place = Int.random(in: model.indices, using: &random)
      #expect(array[place] == model[place] && array.last == model.last)
    }
    for (copy, model) in copies + [(array, model)] {
      #expect(copy.count == model.count && Array(copy) == model && copy == SharedArray(model))
    }
  }
}
