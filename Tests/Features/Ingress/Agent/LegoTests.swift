import Basics
import Platform
import Rules
import Testing

@testable import IngressFeature

@Suite struct LegoTests {
  /// What lego 4.35.2 prints before it sleeps, after an answer with 429 and Retry-After.
  private static let limited = """
    2027/01/03 05:42:10 [INFO] acme: Registering account for me@example.org
    2027/01/03 05:42:11 [INFO] [shop.example.org] acme: Obtaining bundled SAN certificate
    2027/01/03 05:42:11 [WARN] retry: acme: error: 429 :: urn:ietf:params:acme:error:rateLimited \
    :: too many certificates (5) already issued for this exact set of identifiers in the last \
    168h0m0s, retry after 2027-01-04 03:04:05 UTC: see https://letsencrypt.org/docs/rate-limits/

    """

  private let lego = Lego(
    order: CertificateOrder(
      namespace: "shop", secret: "tls", names: ["a.example", "b.a.example"],
      directory: "https://ca/dir", time: .epoch),
    email: "me@example.org", workingDirectory: "/", variables: ["TOKEN": "top/secret"])

  private func outcome(_ message: String) -> OrderOutcome {
    lego.failure(
      "2027/01/01 10:00:00 [INFO] [a.example] begins\n2027/01/01 10:00:01 \(message)\n", ending: "")
  }

  @Test("Only the names in the last message are blamed")
  func blame() {
    let found = outcome(
      "Could not obtain certificates:\n[b.a.example] urn:ietf:params:acme:error:dns :: NXDOMAIN")
    #expect(found.blamed == ["b.a.example"] && found.cost == .failure)
    #expect(outcome("Could not create client: connection refused").cost == .nothing)
  }

  @Test("lego is ended once it has named a limit in full, and the authority's time is kept")
  func rateLimit() {
    let bytes = Array(Self.limited.utf8)
    #expect((0...bytes.count).filter { Lego.isRateLimited(Array(bytes[..<$0])) } == [bytes.count])
    let found = lego.failure(Self.limited, ending: "was interrupted")
    #expect(
      found.problem.contains("too many certificates")
        && found.retryAfter == Timestamp(seconds: 1_799_031_845))
  }

  @Test(
    "A provider that does not start is refused with lego's reason, and without a credential",
    arguments: [
      ("unrecognized DNS provider: HTTPreq", "lego has no provider"),
      (#"httpreq: parse ":top/secret": missing protocol scheme"#, #"parse ":***": missing"#),
    ])
  func unusableProvider(said: String, expected: String) {
    let output = ProgramOutput(.exited(1), errors: "2027/01/03 05:42:15 \(said)\n")
    let error = #expect(throws: Failure.self) {
      try lego.judgeTrial(of: "httpreq", output, program: "lego")
    }
    #expect(error.map { "\($0)" }?.contains(expected) == true)
  }

  @Test("Only lego's question about the terms shows that a provider has started")
  func usableProvider() throws {
    let asked = ProgramOutput(
      .exited(1), text: "Do you accept the TOS? Y/n\n",
      errors: "2027/01/03 05:42:14 Could not read from console: EOF\n")
    #expect(try lego.judgeTrial(of: "exec", asked, program: "lego") == nil)
    let note = try lego.judgeTrial(of: "exec", ProgramOutput(.timedOut), program: "lego")
    #expect(note?.contains("could not find out") == true)
  }

  @Test("No message has a credential, also within an address")
  func credentials() {
    #expect(outcome("top/secret fails at /?key=top%2Fsecret").problem == "*** fails at /?key=***")
  }
}
