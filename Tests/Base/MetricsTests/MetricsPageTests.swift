import Basics
import Testing

@Suite struct MetricsPageTests {
  @Test("Each metric has its help text and type once, before all its values")
  func values() {
    var page = MetricsPage()
    page.add("a_bytes", .gauge, "The size.", UInt64.max)
    page.add("b_total", .counter, "How many.", [(["kind": "x"], 1), (["kind": "y"], 2)])
    page.add("c_seconds", .gauge, "The offset.", -0.25, labels: ["a": "1", "b": "2"])
    #expect(
      page.text == """
        # HELP a_bytes The size.
        # TYPE a_bytes gauge
        a_bytes 18446744073709551615
        # HELP b_total How many.
        # TYPE b_total counter
        b_total{kind="x"} 1
        b_total{kind="y"} 2
        # HELP c_seconds The offset.
        # TYPE c_seconds gauge
        c_seconds{a="1",b="2"} -0.25

        """)
  }

  @Test("The values of labels are escaped")
  func escaping() {
    var page = MetricsPage()
    page.add("a", .gauge, "It.", 1, labels: ["text": "a\\b\"c\nd"])
    #expect(page.text.hasSuffix(#"a{text="a\\b\"c\nd"} 1"# + "\n"))
  }

  @Test("Each bucket of a histogram includes those before it")
  func histograms() {
    var histogram = Histogram()
    for milliseconds in [1, 3, 3, 20_000] as [UInt64] {
      histogram.record(from: .zero, to: Instant(nanoseconds: milliseconds * 1_000_000))
    }
    var page = MetricsPage()
    page.add("a_seconds", "The time.", [([:], histogram), (["type": "read"], Histogram())])
    let lines = page.text.split(separator: "\n").map(String.init)
    #expect(lines[0...1] == ["# HELP a_seconds The time.", "# TYPE a_seconds histogram"])
    for line in [
      #"a_seconds_bucket{le="0.0005"} 0"#, #"a_seconds_bucket{le="0.001"} 1"#,
      #"a_seconds_bucket{le="0.004"} 3"#, #"a_seconds_bucket{le="8.192"} 3"#,
      #"a_seconds_bucket{le="+Inf"} 4"#, "a_seconds_sum 20.007", "a_seconds_count 4",
      #"a_seconds_bucket{type="read",le="+Inf"} 0"#, #"a_seconds_count{type="read"} 0"#,
    ] {
      #expect(lines.contains(line), "\(line) is missing in \(page.text)")
    }
  }
}
