import Basics
import FoundationEssentials
import Membership
import NodeKit
import Platform
import Replay

/// The secret of an invitation that all machines get before the first one has started.
struct SharedToken {
  private static let lifetime = Duration.seconds(3600)

  let secret: String

  init(file: String) throws {
    let source = try ReadableFile(file)
    var bytes: [UInt8] = []
    while bytes.count < 1024, let more = try source.next() { bytes += more }
    do {
      secret = try JoinString.token(SettingFileReader.value(in: bytes, like: "32 hex digits"))
      guard Set(secret).count > 4 else { throw Failure("a token has random digits") }
    } catch {
      throw Failure(
        "\(escapedForDisplay(file)): \(error). To make one: openssl rand -hex 16", .usage)
    }
  }

  init(chosen token: String) throws { secret = try JoinString.token(chosen: token) }

  /// Has the cluster admit its holders for an hour, unless it has ever done so.
  /// - Returns: whether the invitation is new.
  func invite(by agent: LocalAgent) async throws -> Bool {
    guard try await agent.state().token(secret: Digest(secret: secret)) == nil else {
      Terminal.note(
        "that token was made a join token before, which lasts an hour. See: muster token list")
      return false
    }
    let request = InvitationRequest(
      command: CommandID.generate().description, uses: 0, ttlSeconds: Self.lifetime.wholeSeconds,
      role: nil,
      token: secret)
    _ = try await agent.client.append(API.invite(request), timeout: .seconds(30))
    Terminal.note("machines with that token can join for an hour")
    return true
  }

  /// Returns the connection string, once the server has proved that it knows the secret.
  func connection(to server: String, for node: NodeFile?, until deadline: Deadline) async throws
    -> JoinString
  {
    guard
      let address = Address(server)
        ?? (try? Host(parsing: server)).flatMap({ Address(host: $0, port: 25000) })
    else {
      throw Failure(
        "\(quoted(server)) is no address. With --token-file, name only the server, like 10.0.0.1",
        .usage)
    }
    var string = try JoinString(
      parsing: "\(address)/\(secret)/\(String(repeating: "0", count: 32))")
    // A node that has joined with it asks no server again.
    if node?.joinedBy == string.digest { return string }
    let proof = InvitationProof(Digest(secret: secret))
    let answer = try await ServerWait.answer(
      API.invitationProof.with(.id, proof.id), of: string.address, until: deadline)
    guard let check = proof.check(in: answer) else {
      throw Failure(
        "cannot join: \(address) does not know the token; nothing was sent to it", .identity)
    }
    string.check = check
    return string
  }
}

/// Waits for a server that may not be up yet.
enum ServerWait {
  /// Returns its answer. Its certificate is not verified, so the request must have no secret.
  static func answer(_ route: API.Get<String>, of address: String, until deadline: Deadline)
    async throws -> String
  {
    var said = ""
    while true {
      let answer = try await LocalMachine.attempt([
        "curl", "--silent", "--fail", "--insecure", "--globoff", "--max-time", "5",
        "--max-filesize", "4096", "--url", "https://\(address)\(route.target)",
      ])
      if answer.code == 0 { return answer.text }
      // 22: an answer with an error.
      let problem =
        answer.code == 22
        ? "\(address) has no open join token with that token" : "\(address) does not answer"
      guard !deadline.hasPassed else {
        throw Failure(
          "cannot join: \(problem). To wait for it, add --wait 15m. A join token admits one "
            + "node unless --uses says more. For a new one, run there: muster add-node --uses 3",
          answer.code == 22 ? .refused : .unreachable)
      }
      if exchange(&said, with: problem) != problem { Terminal.note("waiting: \(problem)") }
      try await Task.sleep(for: .seconds(2))
    }
  }
}
