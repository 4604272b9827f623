import Basics
package import Membership
import Platform
package import Projections

/// The parameters of a request, as a server reads them.
package struct Query: Sendable {
  private let parameters: [(name: String, text: String)]

  /// - Parameter parameters: without percent-encoding.
  package init(_ parameters: [(name: String, text: String)]) { self.parameters = parameters }

  private func text(of name: String) -> String? { parameters.last { $0.name == name }?.text }

  /// The value of a parameter; nil if it is missing or has another type.
  package subscript<Value>(parameter: Parameter<Value>) -> Value? {
    text(of: parameter.name).flatMap(parameter.read)
  }

  /// Returns false for a missing flag.
  package func flag(_ parameter: Parameter<Bool>) -> Bool { self[parameter] == true }

  /// Returns nil for a missing number, and throws for a text that is none.
  package func number(_ parameter: Parameter<UInt64>) throws -> UInt64? {
    guard let text = text(of: parameter.name) else { return nil }
    guard let number = parameter.read(text) else {
      throw Failure("\(parameter.name) is \"\(text)\", a number is expected", .usage)
    }
    return number
  }

  /// The terminal of a client that asks for text, as 0.7.0 does.
  package var screen: Screen {
    Screen(width: self[.columns].map { max(Int(clamping: $0), 40) }, isColoured: flag(.colour))
  }

  /// The timeout of a command, by default ten seconds.
  package var timeout: Duration { self[.timeout] ?? .seconds(10) }

  /// Returns the id of a command, and throws if there is none.
  package func command() throws -> CommandID {
    guard let id = self[.command] else { throw Failure.missingCommandID }
    return id
  }
}
