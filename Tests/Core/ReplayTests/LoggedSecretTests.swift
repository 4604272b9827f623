import Basics
import EventLog
import Membership
import Testing

@testable import Replay

@Suite("Secrets that the log has stay out of exports and bundles")
struct LoggedSecretTests {
  private static let secret = "s3cr3t-value"
  private static let plain = Setting("traefik.log.level", "INFO")

  /// Returns a history in which a setting was given, quoted by an error, and unset.
  private func story(with setting: Setting) throws -> HistoryBuilder {
    var story = try HistoryBuilder.sample()
    story.now = story.now + .seconds(30 * 86_400)
    story.append(.setup(.settingsRecorded([Self.plain])))
    for change in [setting, Setting(setting.key, nil)] {
      story.append(.setup(.rolloutBegun(RolloutPlan(changing: [change]))))
      let position = RolloutPosition(
        after: story.cluster.lastIndex, stage: .finished,
        problem: change.value.map { "cannot use \($0)" } ?? "")
      story.append(.setup(.rolloutAdvanced(position)))
    }
    return story
  }

  private func export(_ story: HistoryBuilder) throws -> [UInt8] {
    var bytes: [UInt8] = []
    let redaction = try Redaction(ofSecretsIn: story.history, at: story.now)
    try story.history.export(redaction: redaction) { bytes += $0 }
    return bytes
  }

  private func bundle(_ story: HistoryBuilder, isRedacted: Bool = false, status: String = "") throws
    -> [UInt8]
  {
    var bytes: [UInt8] = []
    let live = SupportBundle.AgentAnswer(name: "live-status.txt", words: "", text: status)
    try SupportBundle(
      story.history, log: nil, live: [live], isRedacted: isRedacted, made: story.now, version: "0"
    ).write { bytes += $0 }
    return bytes
  }

  @Test(
    "A value that may be a password is in neither, also after unset. The export verifies",
    arguments: [
      Setting("traefik.metrics.influxdb2.token", secret),
      Setting("traefik.providers.redis.Password", secret),
      Setting("traefik.accesslog.otlp.http.headers.Authorization", "Bearer \(secret)"),
      Setting("traefik.providers.kubernetesingress.endpoint", "https://me:\(secret)@example.org"),
      Setting("traefik.a.flag.of.tomorrow", secret),
      Setting("kubelet.manifest-url-header", "Authorization:\(secret)"),
      Setting("kubelet.manifest-url", "https://example.org/pods?key=\(secret)"),
    ])
  func values(_ setting: Setting) throws {
    let story = try story(with: setting)
    let secret = Array(Self.secret.utf8)
    try #require(try story.history.bytes().contains(secret))
    let bytes = try export(story)
    #expect(!bytes.contains(secret))
    #expect(try !bundle(story, status: "failed: \(setting.value ?? "")").contains(secret))
    let file = EventHistory(try ExportSource(bytes, name: "file"))
    #expect(HistoryVerification(file, log: nil, damage: nil).isGood)
    #expect(try file.state(at: file.head).setup[Self.plain.key] == Self.plain.value)
    let difference = try HistoryDifference(file, file.head, story.history, file.head)
    #expect(difference.text.contains("one history"))
  }

  @Test(
    "A history without secrets is exported as it is",
    arguments: [
      Setting("traefik.entryPoints.web.forwardedHeaders.trustedIPs", "10.0.0.50"),
      Setting("traefik.tracing", "true"), Setting("kubelet.max-pods", "200"),
      Setting("kube-apiserver.oidc-issuer-url", "https://id.example.org"),
    ])
  func plainValues(_ setting: Setting) throws {
    let story = try story(with: setting)
    #expect(try export(story) == story.history.bytes())
  }

  @Test("The digest of an open invitation is in neither, and a redacted file has none at all")
  func invitations() throws {
    var story = try HistoryBuilder.sample()
    let open = digest(9, 9)
    let secrets = [TokenIssued.Secret(hash: open, roles: [.worker])]
    story.append(
      .tokenIssued(TokenIssued(id: TokenID(0x99), secrets: secrets, uses: 0, expires: nil)))
    func has(_ digest: Digest, _ bytes: [UInt8]) -> Bool {
      bytes.contains(digest.bytes) || bytes.contains(Array(digest.description.utf8))
    }
    try #require(has(open, try story.history.bytes()))
    #expect(try !has(open, export(story)) && !has(open, bundle(story)))
    let redacted = try story.history.bytes(redacted: true) + bundle(story, isRedacted: true)
    #expect(!story.cluster.tokens.flatMap(\.issued.secrets).contains { has($0.hash, redacted) })
  }
}
