import Basics
import Testing

@testable import Agent

@Suite("Access to the history page")
struct PageAccessTests {
  private static let start = Instant(nanoseconds: 1_000_000)

  private static func accessWithLink() -> PageAccess {
    var access = PageAccess()
    access.add(link: "the link", cluster: "c1", now: start)
    return access
  }

  private static func open(
    _ access: inout PageAccess, _ session: String, _ link: String, cluster: String = "c1",
    now: Instant = start
  ) -> Bool {
    access.open(session: session, link: link, cluster: cluster, now: now)
  }

  @Test("A link opens only one session")
  func once() {
    var access = Self.accessWithLink()
    #expect(!access.admits(session: "s1", cluster: "c1", now: Self.start))
    let isOpen = Self.open(&access, "s1", "the link")
    #expect(isOpen)
    let isOpenAgain = Self.open(&access, "s2", "the link")
    #expect(!isOpenAgain)
    #expect(access.admits(session: "s1", cluster: "c1", now: Self.start))
    for other in ["s2", "the link", "", "S1"] {
      #expect(!access.admits(session: other, cluster: "c1", now: Self.start))
    }
  }

  @Test("A link is valid for five minutes, a session for twelve hours")
  func ends() {
    let last = Self.start + PageAccess.linkLifetime - .nanoseconds(1)
    var access = Self.accessWithLink()
    let isOpen = Self.open(&access, "s1", "the link", now: last)
    #expect(isOpen)
    let end = last + PageAccess.sessionLifetime
    #expect(access.admits(session: "s1", cluster: "c1", now: end - .nanoseconds(1)))
    #expect(!access.admits(session: "s1", cluster: "c1", now: end))
    var late = Self.accessWithLink()
    let isOpenAgain = Self.open(&late, "s1", "the link", now: last + .nanoseconds(1))
    #expect(!isOpenAgain)
    // The failed attempt used up the link, so it is invalid even if the clock goes back.
    let isOpenLater = Self.open(&late, "s1", "the link")
    #expect(!isOpenLater)
    #expect(PageAccess.linkLifetime == .seconds(300))
    #expect(PageAccess.sessionLifetime == .seconds(12 * 3600))
  }

  @Test("A wrong link opens nothing, and does not use up the right one")
  func wrong() {
    var access = Self.accessWithLink()
    for key in ["", "the lin", "the link ", "The link"] {
      let isOpen = Self.open(&access, "s1", key)
      #expect(!isOpen)
    }
    #expect(!access.admits(session: "s1", cluster: "c1", now: Self.start))
    let isOpenAgain = Self.open(&access, "s1", "the link")
    #expect(isOpenAgain)
  }

  @Test("Links and sessions are invalid in another cluster")
  func otherCluster() {
    var access = Self.accessWithLink()
    let isOpen = Self.open(&access, "s1", "the link", cluster: "c2")
    #expect(!isOpen)
    access = Self.accessWithLink()
    let isOpenAgain = Self.open(&access, "s1", "the link")
    #expect(isOpenAgain)
    #expect(!access.admits(session: "s1", cluster: "c2", now: Self.start))
  }

  @Test("Only the newest links and sessions are kept, and their secrets are not")
  func bounded() {
    var access = PageAccess()
    for number in 0..<100 {
      access.add(link: "link \(number)", cluster: "c1", now: Self.start)
      let isOpen = Self.open(&access, "session \(number)", "link \(number)")
      #expect(isOpen)
    }
    #expect(!access.admits(session: "session 35", cluster: "c1", now: Self.start))
    #expect(access.admits(session: "session 36", cluster: "c1", now: Self.start))
    for number in 0..<17 { access.add(link: "more \(number)", cluster: "c1", now: Self.start) }
    let isOpen = Self.open(&access, "s", "more 0")
    #expect(!isOpen)
    let isOpenAgain = Self.open(&access, "s", "more 1")
    #expect(isOpenAgain)
    #expect(!"\(access)".contains("more 2") && !"\(access)".contains("session 99"))
  }
}
