import Basics
import Platform
import Testing

@testable import IngressFeature

@Suite struct RenewalInformationTests {
  /// The example in the tests of lego. Its serial number needs a leading zero.
  private static let example = """
    -----BEGIN CERTIFICATE-----
    MIIBQzCB66ADAgECAgUAh2VDITAKBggqhkjOPQQDAjAVMRMwEQYDVQQDEwpFeGFt
    cGxlIENBMCIYDzAwMDEwMTAxMDAwMDAwWhgPMDAwMTAxMDEwMDAwMDBaMBYxFDAS
    BgNVBAMTC2V4YW1wbGUuY29tMFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAEeBZu
    7cbpAYNXZLbbh8rNIzuOoqOOtmxA1v7cRm//AwyMwWxyHz4zfwmBhcSrf47NUAFf
    qzLQ2PPQxdTXREYEnKMjMCEwHwYDVR0jBBgwFoAUaYhba4dGQEHhs3uEe6CuLN4B
    yNQwCgYIKoZIzj0EAwIDRwAwRAIge09+S5TZAlw5tgtiVvuERV6cT4mfutXIlwTb
    +FYN/8oCIClDsqBklhB9KAelFiYt9+6FDj3z4KGVelYM5MdsO3pK
    -----END CERTIFICATE-----

    """

  @Test("A certificate has the identifier that lego gives it")
  func identifier() throws {
    let found = try RenewalInformation.identifier(ofLeafInPEM: Self.example + Self.example)
    #expect(found == "aYhba4dGQEHhs3uEe6CuLN4ByNQ.AIdlQyE")
  }

  @Test("Only a window whose times are in order counts")
  func window() throws {
    func answer(_ start: String, _ end: String) -> String {
      #"{"suggestedWindow": {"start": "\#(start)", "end": "\#(end)"}}"#
    }
    let (early, late) = ("2027-01-02T04:00:00.123456Z", "2027-01-03T05:00:00.123+01:00")
    let window = try RenewalInformation.window(in: answer(early, late))
    #expect(window.upperBound - window.lowerBound == .seconds(86_400))
    for text in [answer(late, early), answer(early, "soon"), "{}", "<html>"] {
      #expect(throws: Failure.self) { try RenewalInformation.window(in: text) }
    }
  }
}
