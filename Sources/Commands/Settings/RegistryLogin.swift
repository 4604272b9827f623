import Basics
import FoundationEssentials
import Membership
import Platform

/// Finds `USER:PASSWORD` in a file with that line, or in the `config.json` of Docker or Podman.
enum RegistryLogin {
  private struct DockerConfiguration: Decodable {
    struct Entry: Decodable {
      var auth: String?
      var username: String?
      var password: String?
    }

    var auths: [String: Entry]
  }

  private static let advice = "Give a file with one line, like USER:PASSWORD"

  static func read(_ bytes: [UInt8], for host: String) throws(Failure) -> String {
    let text = try SettingFileReader.text(of: bytes)
    let login =
      text.first { !$0.isWhitespace } == "{"
      ? try docker(text, host) : try SettingFileReader.value(in: bytes, like: "USER:PASSWORD")
    let parts = login.split(separator: ":", maxSplits: 1)
    guard parts.count == 2, !login.hasPrefix(":"), !login.contains(where: \.isNewline) else {
      throw Failure("that file has no login. \(advice)", .usage)
    }
    guard !parts[0].contains(where: { $0.isWhitespace || $0 == "=" }),
      parts[1].first?.isWhitespace == false
    else {
      throw Failure(
        "that login has a blank or = in the user's name, or a blank before the password. \(advice)",
        .usage)
    }
    return login
  }

  private static func docker(_ text: String, _ host: String) throws(Failure) -> String {
    // The decoder's error might quote the file.
    guard let entries = try? JSON.decode(DockerConfiguration.self, Array(text.utf8)).auths else {
      throw Failure("that file is no config.json with \"auths\". \(advice)", .usage)
    }
    let fitting = entries.filter { server(in: $0.key) == server(in: host) }
    guard let entry = fitting.min(by: { $0.key < $1.key })?.value else {
      throw Failure("that config.json has no login for \(host). Run: docker login \(host)", .usage)
    }
    if let data = entry.auth.flatMap({ Data(base64Encoded: $0) }), !data.isEmpty {
      // `echo USER:PASSWORD | base64` adds a line end.
      let login = try SettingFileReader.text(of: Array(data))
      return login.hasSuffix("\n") ? String(login.dropLast()) : login
    }
    guard let user = entry.username, let password = entry.password else {
      throw Failure("that config.json leaves the password to a credential store. \(advice)", .usage)
    }
    return "\(user):\(password)"
  }

  private static func server(in address: String) -> String {
    let host = address.trimmingPrefix("https://").trimmingPrefix("http://").prefix { $0 != "/" }
      .lowercased()
    return ["index.docker.io", "registry-1.docker.io"].contains(host) ? "docker.io" : host
  }
}
