import Basics
import Membership
import NodeKit
import Platform
import Rules

/// kubectl on the cluster as it is now.
struct LiveKubectl {
  private let program: String
  private let option: String

  init(_ directory: DataDirectory, programs: String) async throws {
    program = "\(programs)/kubectl"
    option = directory.option
    try await ClientProgram(["--data-dir", directory.path]).passKubeconfig(mayUseProxy: true)
  }

  /// Returns its output.
  func run(_ words: [String], input: String = "", limit: Duration = .seconds(30)) async throws
    -> String
  {
    let answer = try await LocalMachine.attempt(
      [program] + words, .init(input: input, limit: limit, inheritsEnvironment: true))
    guard answer.code == 0 else {
      let words = TypedValue.trimmed(answer.complaint.suffix(600))
      let isAway = words.hasPrefix("Unable to connect") || words.hasPrefix("The connection to")
      throw Failure(
        "nothing was changed: \(words)" + (isAway ? "\nnext: muster status\(option)" : ""), .refused
      )
    }
    return answer.text
  }

  /// Returns the answer to `get --raw`, which is the last line.
  func json(_ words: [String]) async throws -> JSONValue {
    let line = try await run(words).split(separator: "\n").last ?? ""
    return try JSONText(ArraySlice(line.utf8)).decode(JSONValue.self)
  }

  /// Returns the versions that the API servers serve, like `apps/v1`.
  func servedVersions() async throws -> Set<String> {
    let groups = try await json(["get", "--raw", "/apis"])["groups"].elements
    return Set(["v1"] + groups.flatMap { $0["versions"].elements.map { $0["groupVersion"].text } })
  }
}
