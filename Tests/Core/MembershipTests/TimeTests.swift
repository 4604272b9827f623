import Basics
import Testing

@Suite struct TimeTests {
  private static let spans: [Duration] = [
    .zero, .milliseconds(1), .milliseconds(-1), .milliseconds(1500), .seconds(-86_400),
  ]
  private let endless = Duration.seconds(Int64.max)

  @Test("Adding a span is undone by subtracting it, and orders as its sign", arguments: spans)
  func arithmetic(span: Duration) {
    let instant = Instant(nanoseconds: 1 << 60)
    #expect((instant + span) - instant == span)
    #expect((instant + span) - span == instant)
    #expect((instant < instant + span) == (span > .zero))
    #expect((instant + span).elapsed(since: instant) == max(span, .zero))

    let time = Timestamp(seconds: 1_800_000_000)
    #expect((time + span) - time == span)
    #expect((time + span) - span == time)
    #expect((time < time + span) == (span > .zero))
  }

  @Test("Times stop at the ends of their range, and their differences are exact")
  func clamping() {
    let instant = Instant(nanoseconds: 5)
    #expect(instant - .seconds(1) == Instant.zero)
    #expect(Instant.distantFuture + .seconds(1) == Instant.distantFuture)
    #expect(Instant.zero - Instant.distantFuture == .zero - .nanoseconds(UInt64.max))

    let first = Timestamp(milliseconds: .min)
    let last = Timestamp(milliseconds: .max)
    #expect(Timestamp(seconds: 1) + endless == last)
    #expect(Timestamp(seconds: -1) - endless == first)
    #expect(Timestamp(seconds: .max) == last)
    #expect(last - first == .milliseconds(UInt64.max))
  }

  @Test("The next multiple is later, but at most by one step", arguments: [0, 1, 249, 250, 251])
  func nextMultiple(nanoseconds: UInt64) {
    let instant = Instant(nanoseconds: nanoseconds)
    let next = instant.nextMultiple(of: .nanoseconds(250))
    #expect(next.nanoseconds.isMultiple(of: 250))
    #expect(next > instant && next - instant <= .nanoseconds(250))
  }

  @Test("Whole units are rounded towards zero, and clamped")
  func units() {
    let span = Duration.microseconds(1_999_999)
    let negative = Duration.zero - span
    #expect([span.wholeSeconds, negative.wholeSeconds] == [1, -1])
    #expect([span.wholeMilliseconds, negative.wholeMilliseconds] == [1999, -1999])
    #expect([span.nanoseconds, negative.nanoseconds] == [1_999_999_000, 0])
    #expect(negative.magnitude == span && span.magnitude == span)
    #expect(endless.wholeNanoseconds == .max)
    #expect(Timestamp(seconds: 0) + span == Timestamp(milliseconds: 1999))
  }
}
