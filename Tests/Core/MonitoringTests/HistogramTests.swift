import Monitoring
import Testing

@Suite struct HistogramTests {
  @Test("A duration counts in the first bucket whose bound it does not exceed")
  func buckets() {
    let nearBounds = Histogram.bounds.flatMap { [$0 - 1, $0, $0 + 1] }
    for duration in [0, 1] + nearBounds + [1 << 62] {
      var histogram = Histogram()
      histogram.record(from: 7, to: 7 + duration)
      let place = Histogram.bounds.firstIndex { duration <= $0 } ?? Histogram.bounds.count
      #expect(histogram.counts.firstIndex(of: 1) == place, "\(duration) ns")
      #expect(histogram.counts.reduce(0, +) == 1 && histogram.sum == duration)
    }
  }

  @Test("Two long durations in a row are sustained for a minute; one stall is not")
  func sustained() {
    let second: UInt64 = 1_000_000_000
    var histogram = Histogram()
    histogram.record(from: 0, to: 3 * second)
    histogram.record(from: second, to: 3 * second)
    #expect(histogram.sustained(at: 3 * second) == 0)
    histogram.record(from: 4 * second, to: 6 * second)
    #expect(histogram.sustained(at: 66 * second) == 2 * second)
    #expect(histogram.sustained(at: 67 * second) == 0)
    histogram.record(from: 7 * second, to: 7 * second + 5)
    #expect(histogram.sustained(at: 8 * second) == 5)
  }

  @Test("A clock that went back counts as no time")
  func backwards() {
    var histogram = Histogram()
    histogram.record(from: 8, to: 7)
    #expect(histogram.counts[0] == 1 && histogram.sum == 0)
  }
}
