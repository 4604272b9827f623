import Basics
import FeatureKit
import Platform
import Rules

/// A server outside the cluster. muster calls it with curl, which knows proxies and CAs.
struct Receiver: Sendable {
  /// A request that was not accepted. Its texts have no part of the URL.
  struct Rejection: Error, CustomStringConvertible {
    let description: String
    /// The beginning of the receiver's answer.
    var answer = ""
    /// The pause that the receiver asks for.
    var retryAfter: Duration?
  }

  private static let timeLimit = 15

  let digest: Digest
  let url: ReceiverURL

  /// Reads the file of a setting.
  init(_ digest: Digest, on agent: any NodeAccess) async throws {
    let text = String(decoding: try await agent.settingFile(digest), as: UTF8.self)
    guard let url = ReceiverURL(file: text) else {
      throw Failure("the file of that setting has no URL", .usage)
    }
    self.digest = digest
    self.url = url
  }

  /// Returns once the receiver has accepted a request, with the beginning of its answer.
  @discardableResult
  func send(_ request: ReceiverRequest) async throws -> String {
    guard let curl = LocalMachine.find("curl") else {
      let command = PackageInstaller.current.command(installing: [.curl, .certificates])
      throw Rejection(description: "curl is not installed; run: \(command)")
    }
    let output = try await LocalMachine.attempt(
      [
        curl, "--disable", "--silent", "--show-error", "--globoff", "--include",
        "--suppress-connect-headers", "--max-filesize", "65536", "--max-time", "\(Self.timeLimit)",
        "--user-agent", "muster", "--config", "-",
      ], ProgramOptions(input: request.curlConfiguration, inheritsEnvironment: true))
    // The status counts even if the rest of the answer was too long or too slow.
    guard let answer = ReceiverAnswer(output.text) else {
      throw Rejection(description: shown(output.failure(of: "curl").message))
    }
    guard let problem = answer.problem else { return shown(answer.body) }
    throw Rejection(description: problem, answer: shown(answer.body), retryAfter: answer.retryAfter)
  }

  private func shown(_ text: String) -> String {
    escapedForDisplay(url.hidden(in: text), upTo: 300)
  }
}
