import Basics
import Testing

@Suite struct HistogramTests {
  private func at(_ second: Int) -> Instant { Instant.zero + .seconds(second) }

  @Test("A duration counts in the first bucket whose bound it does not exceed")
  func buckets() {
    let step = Duration.nanoseconds(1)
    let nearBounds = Histogram.bounds.flatMap { [$0 - step, $0, $0 + step] }
    for duration in [.zero, step] + nearBounds + [.nanoseconds(1 << 62)] {
      var histogram = Histogram()
      histogram.record(from: at(7), to: at(7) + duration)
      let place = Histogram.bounds.firstIndex { duration <= $0 } ?? Histogram.bounds.count
      #expect(histogram.counts.firstIndex(of: 1) == place, "\(duration)")
      #expect(histogram.counts.reduce(0, +) == 1 && histogram.sum == duration)
    }
  }

  @Test("Two long durations in a row are sustained for a minute; one stall is not")
  func sustained() {
    var histogram = Histogram()
    histogram.record(from: at(0), to: at(3))
    histogram.record(from: at(1), to: at(3))
    #expect(histogram.sustained(at: at(3)) == .zero)
    histogram.record(from: at(4), to: at(6))
    #expect(histogram.sustained(at: at(66)) == .seconds(2))
    #expect(histogram.sustained(at: at(67)) == .zero)
    histogram.record(from: at(7), to: at(7) + .nanoseconds(5))
    #expect(histogram.sustained(at: at(8)) == .nanoseconds(5))
  }

  @Test("A clock that went back counts as no time")
  func backwards() {
    var histogram = Histogram()
    histogram.record(from: at(8), to: at(7))
    #expect(histogram.counts[0] == 1 && histogram.sum == .zero)
  }
}
