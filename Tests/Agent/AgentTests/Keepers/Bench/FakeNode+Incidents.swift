import Basics
import Fakes
import FeatureKit
import Membership
import Platform
import Rules

/// The incidents of a `FakeNode`, and the ways to its owner.
struct FakeOwner {
  var incidents: [IncidentNews] = []
  var troubles = TroubleState()
  var stopped: [String] = []
  var hasQuorum = true
  var isLeading = true
  var hooksStart: UInt64?
  /// The error with which the hook ends after its work.
  var hookError: (any Error)?
  var files: [Digest: [UInt8]] = [:]
}

extension FakeNode {
  private struct Feed: IncidentFeed {
    let node: FakeNode

    func incidents(endedAfter index: UInt64, at now: Timestamp) -> [IncidentNews] {
      node.owner.value.incidents
    }
  }

  var stoppedNodes: [String] { owner.value.stopped }
  var hooksStart: UInt64? { owner.value.hooksStart }
  func hasQuorum() -> Bool { owner.value.hasQuorum }
  func takesWrites() -> Bool { owner.value.hasQuorum }
  func unfitness() -> String? { nil }
  func makeIncidentFeed() -> any IncidentFeed { Feed(node: self) }
  func runIncidentHook(_ message: OwnerMessage) throws {
    try machine.work("hook \(message.news.state)")
    if let error = owner.value.hookError { throw error }
  }

  /// Gives a setting a URL.
  func set(_ key: String, url: String, at index: UInt64 = 1) {
    let digest = Digest(words: [UInt64(owner.value.files.count), 0, 0, 9])
    owner.withLock { $0.files[digest] = Array(url.utf8) }
    setup.withLock { $0.settings[key] = .init(SettingKey.value(ofFile: digest), at: index) }
  }

  /// Makes incident 10 the only one.
  func setIncident(hasEnded: Bool, condition: String = "server") {
    let trouble = Trouble(
      .init(condition, of: "n2"), cause: "n2 is off", since: FakeClock.keepersStart)
    var incident = IncidentNews(id: 10, impact: "none", cause: trouble.cause)
    incident.troubles = [10: trouble.key]
    incident.endIndex = hasEnded ? 20 : nil
    owner.withLock {
      $0.incidents = [incident]
      $0.troubles = TroubleState(open: hasEnded ? [] : [OpenTrouble(trouble, at: 10)])
    }
  }
}
