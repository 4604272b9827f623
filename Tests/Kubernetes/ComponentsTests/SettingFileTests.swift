import Platform
import Testing
import muster

@Suite struct SettingFileTests {
  private static let login = "registry-login.docker.io"
  private static let ca =
    "-----BEGIN CERTIFICATE-----\nMAMCAQE=\n-----END CERTIFICATE-----\n"

  private func read(_ text: String, for key: String) throws -> [UInt8] {
    try SettingFileReader.read(Array(text.utf8), for: key, salt: [1])
  }

  @Test(
    "A file means the same however it is written and saved",
    arguments: [
      (login, "ann:se:cret", "# ours\n'ann:se:cret'  # until May\n"),
      (
        login, "ann:se:cret",
        #"{"auths": {"a.io": {}, "https://index.docker.io/v1/": {"auth": "YW5uOnNlOmNyZXQ="}}}"#
      ),
      ("registry-ca.a.io", ca, "subject=CN=ours\n\(ca)-----BEGIN PRIVATE KEY-----\n"),
      ("acme.credentials", "TOKEN=a#b", "; ours\nexport TOKEN = \"a#b\" # until May\n"),
      (login, "robot$ci:open sesame", "\"robot$ci:open sesame\"\n"),
      ("notify.to", "https://a.io/t?a=b#c", "# ours\n'https://a.io/t?a=b#c'\n"),
      ("dns.zones", "a.io {\n}\n", "a.io {\n}\n"),
      (
        "backup.credentials", "AWS_ACCESS_KEY_ID=a\nAWS_SECRET_ACCESS_KEY=b",
        "[default]\naws_access_key_id = a\naws_secret_access_key = b\n"
      ),
    ])
  func spellings(key: String, plain: String, other: String) throws {
    let expected = try read(plain, for: key)
    let windows = "\u{feff}" + other.replacing("\n", with: "\r\n")
    for bytes in [Array(other.utf8), Array(windows.utf8)] {
      #expect(try SettingFileReader.read(bytes, for: key, salt: [1]) == expected)
    }
    let wide = windows.utf16.flatMap { [UInt8($0 & 0xff), UInt8($0 >> 8)] }
    let refusal = #expect(throws: Failure.self) {
      try SettingFileReader.read(wide, for: key, salt: [1])
    }
    #expect(refusal?.message.contains("Save the file as UTF-8") == true)
  }

  @Test(
    "A refusal has the cause, and no word of the file",
    arguments: [
      (login, "sesame", "no login"), (login, "ann:sesame # ours", "may be a comment"),
      (login, #"{"auths": {"docker.io": {}}, "credsStore": "sesame"}"#, "credential store"),
      (login, #"{"auths": {"a.io": {"password": "sesame"}}}"#, "docker login docker.io"),
      ("acme.ca", "-----BEGIN CERTIFICATE-----\nsesame", "cut off"),
      ("acme.credentials", "A=b\nTOKEN=\"sesame", ":2"),
      ("acme.credentials", "TOKEN_FILE=/sesame", "names a file"),
      ("acme.credentials", "A=b\nTOKEN=\"${sesame}\"", ":2: a shell would change"),
      ("acme.credentials", "A=sesame B=c", "a shell would change"),
      ("acme.credentials", "A=sesame \\\nlego run", "a shell would change"),
      ("acme.credentials", "A=\"open\\$sesame\"", "a shell would change"),
      ("acme.credentials", "A=sesame #1", "may be a comment"),
      ("acme.credentials", "A=open ;sesame", "may be a comment"),
      ("acme.credentials", "A='it'\\''s sesame'", "after the closing quote"),
      ("acme.credentials", "A=“sesame”", "curly quote"),
      ("acme.credentials", "A=sesame\u{a0}", "only looks like"),
      (login, "ann:open\u{2011}sesame", "only looks like"),
      ("backup.credentials", "[a]\nregion=b\n[sesame]", "second profile"),
      ("notify.to", "URL=https://a.io/sesame", "nothing before it"),
      ("acme.credentials", "export =sesame", "NAME=value"),
    ])
  func refusals(key: String, text: String, cause: String) async {
    let words = await failure { _ = try read(text, for: key) }
    #expect(words.contains(cause) && !words.contains("sesame"))
  }
}
