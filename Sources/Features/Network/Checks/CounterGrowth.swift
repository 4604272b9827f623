/// Compares the counters of a firewall's rules with those of an earlier listing.
struct CounterGrowth {
  /// By the text of the rules. Equal rules are in the order of the listing.
  private var earlier: [String: ArraySlice<Int>] = [:]

  /// Notes a rule of the earlier listing.
  mutating func note(_ packets: Int, of rule: String) {
    earlier[rule, default: []].append(packets)
  }

  /// Returns by how much the counter of a rule of the later listing has grown. A rule that is new,
  /// or was loaded anew, has begun at zero.
  mutating func next(of rule: String, to packets: Int) -> Int {
    guard let before = earlier[rule]?.popFirst(), before <= packets else { return packets }
    return packets - before
  }
}
