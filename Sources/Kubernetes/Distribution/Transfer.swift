import Basics
import Membership
import Platform

/// How one attempt to get a file has ended.
struct Transfer: Sendable {
  /// The pauses before a busy server is asked again.
  static let pauses: [Duration] = [1, 2, 4, 8].map { .seconds($0) }
  /// A directory lacks the file. It has curl's code for that.
  static let missingFile = Transfer(code: 37, output: "there is no such file")

  /// curl's exit code.
  var code: Int32
  /// What was fetched, or curl's message.
  var output: String

  /// Whether the server has put the request off, or has closed the connection without an answer.
  var metBusyServer: Bool {
    if code == 52 { return true }
    let status = output.firstRange(of: "returned error: ").map {
      output[$0.upperBound...].prefix(3)
    }
    return code == 22 && ["408", "429", "500", "502", "503", "504"].contains(status)
  }

  /// Whether the source has answered, but lacks the file. A bucket says 403 for that.
  var metNoFile: Bool { code == 37 || code == 22 && !metBusyServer }

  /// Returns what went wrong, and what to do about it.
  func failure(at url: String) -> Failure {
    let reason = output.split(separator: "\n").last?.trimmingPrefix("curl: ").prefix(300) ?? ""
    let advice =
      switch code {
      case 22 where metBusyServer: "The server stays busy; repeat the command later"
      case 22, 37:
        "Add the file to your mirror, or choose a version that exists, with --version, --with or "
          + "the setting version.NAME"
      default:
        "Repeat the command to go on. Behind a proxy, set https_proxy; without internet, give a "
          + "mirror or a directory with --from"
      }
    return Failure(
      "cannot get \(url): \(escapedForDisplay(String(reason))). \(advice)",
      [22, 37].contains(code) ? .failed : .unreachable)
  }
}
