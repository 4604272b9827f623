import Hummingbird
import HummingbirdCore
import Membership
import NodeCommands
import Platform
import Projections

/// The query parameters of a request.
struct Query: Sendable {
  private let parameters: [(String, String)]

  init(_ request: Request) {
    guard let path = request.head.path, path.utf8.contains(UInt8(ascii: "?")) else {
      parameters = []
      return
    }
    parameters = URI(path).queryParameters.map { (String($0.key), String($0.value)) }
  }

  func text(_ name: String) -> String? { parameters.last { $0.0 == name }?.1 }
  func number(_ name: String) throws -> UInt64? {
    guard let text = text(name) else { return nil }
    guard let number = UInt64(text) else {
      throw Failure("\(name) is \"\(text)\", a number is expected", .usage)
    }
    return number
  }
  func flag(_ name: String) -> Bool { ["1", "true", "yes"].contains(text(name)) }

  /// The client's terminal, from `columns` and `colour`.
  var screen: Screen {
    Screen(
      width: text("columns").flatMap { Int($0) }.map { max($0, 40) }, isColoured: flag("colour"))
  }

  /// The timeout of a command: `timeout` in seconds, by default ten, at most an hour.
  var timeout: Duration {
    guard let text = text("timeout"), let seconds = Double(text), seconds > 0 else {
      return .seconds(10)
    }
    return .milliseconds(Int64(min(seconds, 3600) * 1000))
  }

  func command() throws -> CommandID {
    guard let text = text("command"), let id = CommandID(text) else {
      throw Failure.missingCommandID
    }
    return id
  }

}
