import Platform
import SettingInput
import Testing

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
      ("acme.credentials", "A=b\nC=d", "A=b \\\nC=\"d\" \\\nlego --dns x \\\n  -d a.example run\n"),
      ("acme.credentials", "A=b", "export A=\u{201c}b\u{201d}\n"),
      ("acme.credentials", "A=b\nC=d e", "export A=b C='d e';\n"),
      ("acme.credentials", "A=a$b\nB=it's\nC=x\\y", "A=\"a\\$b\"\nB='it'\\''s'\nC='x\\y'\n"),
      (
        "backup.credentials", "AWS_ACCESS_KEY_ID=a\nAWS_SECRET_ACCESS_KEY=b",
        "AWS_ACCESS_KEY_ID=a \\\nAWS_SECRET_ACCESS_KEY='b' \\\n"
      ),
      (
        "backup.credentials", "AWS_ACCESS_KEY_ID=a\nAWS_SECRET_ACCESS_KEY=b",
        "[default]\naws_access_key_id = a # ours\naws_secret_access_key = b\n"
      ),
    ])
  func spellings(key: String, plain: String, other: String) throws {
    let expected = try read(plain, for: key)
    let windows = "\u{feff}" + other.replacing("\n", with: "\r\n")
    let wide = windows.utf16.flatMap { [UInt8($0 & 0xff), UInt8($0 >> 8)] }
    for bytes in [Array(other.utf8), Array(windows.utf8), wide] {
      #expect(try SettingFileReader.read(bytes, for: key, salt: [1]) == expected)
    }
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
      ("acme.credentials", "A=b\nTOKEN=\"${sesame}\"", ":2: muster fills in no"),
      ("acme.credentials", "export =sesame", "NAME=value"),
    ])
  func refusals(key: String, text: String, cause: String) async {
    let words = await failure { _ = try read(text, for: key) }
    #expect(words.contains(cause) && !words.contains("sesame"))
  }
}
