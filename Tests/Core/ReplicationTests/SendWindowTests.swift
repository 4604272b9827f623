import Basics
import Replication
import Testing

@Suite struct SendWindowTests {
  @Test("The window holds a fifth of a second of the link, within its limits")
  func followsTheLink() {
    var window = SendWindow()
    var received = 0
    var now = Instant.zero
    for (mebibytesASecond, mebibytes) in [(1, 1), (20, 4), (1000, 8), (1, 1)] {
      for _ in 0..<10 {
        received += (mebibytesASecond << 20) / 10
        now += .milliseconds(100)
        window.note(received: received, at: now)
      }
      #expect(window.size == mebibytes << 20)
    }
  }
}
