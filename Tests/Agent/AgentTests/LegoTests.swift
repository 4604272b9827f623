import Testing

@testable import CertificateFeature
@testable import Controllers

@Suite struct LegoTests {
  private func outcome(_ message: String) -> OrderOutcome {
    let order = CertificateOrder(
      namespace: "shop", secret: "tls", names: ["a.example", "b.a.example"],
      directory: "https://ca/dir", time: 0)
    let lego = Lego(
      order: order, email: "me@example.org", folder: "/", variables: ["TOKEN": "top/secret"])
    return lego.failure(
      "2027/01/01 10:00:00 [INFO] [a.example] begins\n2027/01/01 10:00:01 \(message)\n", ending: "")
  }

  @Test("Only the names in the last message are blamed")
  func blame() {
    let found = outcome(
      "Could not obtain certificates:\n[b.a.example] urn:ietf:params:acme:error:dns :: NXDOMAIN")
    #expect(found.blamed == ["b.a.example"] && found.cost == .failure)
    #expect(outcome("Could not create client: connection refused").cost == .nothing)
  }

  @Test("The authority's time for the next attempt is kept")
  func rateLimit() {
    let found = outcome(
      "urn:ietf:params:acme:error:rateLimited :: retry after 1970-01-02 00:00:05 UTC: see")
    #expect(found.retryAfter == 86_405)
  }

  @Test("No message has a credential, also within an address")
  func credentials() {
    #expect(outcome("top/secret fails at /?key=top%2Fsecret").problem == "*** fails at /?key=***")
  }
}
