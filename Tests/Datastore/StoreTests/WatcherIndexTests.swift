import Datastore
import Raft
import Testing

@Suite struct WatcherIndexTests {
  @Test("A change reaches exactly the watchers whose range has its key")
  func random() {
    var generator = RequestGenerator(random: SplitMix64(seed: 1))
    var index = WatcherIndex()
    var ranges: [Watcher.ID: KeyRange] = [:]
    for id in 1...600 as ClosedRange<Watcher.ID> {
      let range = generator.keyRange()
      index.insert(id, range)
      ranges[id] = range
      if generator.chance(70), let (id, range) = ranges.randomElement(using: &generator.random) {
        index.remove(id, range)
        ranges[id] = nil
      }
      for key in RequestGenerator.keys {
        var found: [Watcher.ID] = []
        index.forEach(of: key) { found.append($0) }
        #expect(found.sorted() == ranges.filter { $0.value.contains(key) }.keys.sorted())
      }
    }
    #expect(ranges.count > 50)
  }
}
