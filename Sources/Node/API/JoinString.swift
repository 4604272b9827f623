// The connection string that `add-node` prints and `join` takes: HOST:PORT/TOKEN/CHECK.

package import Basics
import Membership
package import Platform

/// The content of an invitation: the address of a node, a secret, and a check of the node's
/// identity.
package struct JoinString: Sendable, Equatable {
  package var host: Host
  package var port: UInt16
  /// 32 lower-case hex digits.
  package var token: String
  /// The first 32 to 64 hex digits of the certificate's fingerprint, lower-case.
  package var check: String

  /// Parses pasted text: the string alone or the whole `muster join ...` line. Ignores quotes,
  /// spaces and line breaks, and `https://` before the string.
  /// - Throws: `Failure` with exit code 2 and the wrong part; with 4 if CHECK is missing or too
  ///   short to verify the node.
  package init(parsing text: String) throws(Failure) {
    let string = try Self.string(in: text)
    var parts = string.split(separator: "/", omittingEmptySubsequences: false).map(String.init)
    if parts.count > 2, parts.last == "" { parts.removeLast() }
    guard parts.count == 2 || parts.count == 3 else {
      throw Self.invalid("it has \(parts.count) parts between slashes, 3 are expected")
    }
    do throws(Address.Invalid) {
      let address = try Address(parsing: parts[0])
      host = address.host
      port = address.port
    } catch {
      throw Self.invalid("its address is not HOST:PORT: \(error)")
    }
    guard parts.count == 3 || parts[1].utf8.count >= 32 else {
      throw Self.invalid(
        "it ends in the middle of TOKEN; if it contains a line break, put quotes around all of it")
    }
    // Without a CHECK, it may be a token that somebody chose, and the advice below applies.
    token = try parts.count == 2 ? Self.token(chosen: parts[1]) : Self.token(parts[1])
    let digits = parts.count == 3 ? parts[2].lowercased().filter { $0 != ":" } : ""
    guard digits.utf8.allSatisfy(Self.isHex) else {
      throw Self.invalid("its CHECK has characters other than hex digits")
    }
    guard (32...64).contains(digits.utf8.count) else {
      throw Failure(
        "cannot join: the identity of \(parts[0]) cannot be verified, because the CHECK of the "
          + "connection string has \(digits.utf8.count) digits and 32 to 64 are needed; take the "
          + "whole string that add-node prints. With only HOST:PORT/TOKEN, add --skip-verify",
        .identity)
    }
    check = digits
  }

  /// Returns the words of a pasted command, without its quotes and line continuations.
  private static func words(of text: String) -> [String] {
    text.filter { !"\"'`\\".contains($0) }.split(whereSeparator: \.isWhitespace).map(String.init)
  }

  /// Returns whether the text is the whole `join` line for a worker.
  package static func isForWorker(_ text: String) -> Bool { words(of: text).contains("--worker") }

  /// Returns the connection string in the text. It contains no spaces, so all words up to the next
  /// option belong to it.
  private static func string(in text: String) throws(Failure) -> String {
    let words = words(of: text)
    guard !words.contains(where: { $0.hasPrefix("–") || $0.hasPrefix("—") }) else {
      throw invalid("an option after it has a long dash in the place of --")
    }
    let join = words.indices.first { place in
      words[place].lowercased() == "join"
        && (place == 0 || ["muster", "microk8s"].contains { words[place - 1].hasSuffix($0) })
    }
    let own = words[(join.map { $0 + 1 } ?? 0)...].drop { $0.hasPrefix("-") }
    var string = own.prefix { !$0.hasPrefix("-") }.joined()
    guard string.contains("/") else {
      throw invalid("it has no part of the form HOST:PORT/TOKEN/CHECK")
    }
    if let scheme = string.firstRange(of: "://") { string.removeSubrange(..<scheme.upperBound) }
    return string
  }

  /// Returns a secret in the form that is stored and compared: 32 lower-case hex digits.
  /// - Throws: `Failure` with exit code 2.
  package static func token(_ text: String) throws(Failure) -> String {
    let token = text.lowercased()
    guard token.utf8.count == 32 else {
      throw Failure("a token has 32 hex digits, not \(token.utf8.count) characters", .usage)
    }
    guard token.utf8.allSatisfy(isHex) else {
      throw Failure("a token has 32 hex digits and nothing else", .usage)
    }
    return token
  }

  /// Returns the secret for a token that an operator chose. As in MicroK8s, it may have any 32
  /// characters. Unless they are hex digits, the secret is derived from them.
  /// - Throws: `Failure` with exit code 2.
  package static func token(chosen text: String) throws(Failure) -> String {
    if text.utf8.count == 32, text.lowercased().utf8.allSatisfy(isHex) { return text.lowercased() }
    guard text.count == 32, Set(text).count > 4,
      !text.contains(where: { $0 == "/" || $0.isWhitespace })
    else {
      throw Failure(
        "a token has 32 characters, not all alike, and no space or slash. To make one: "
          + "openssl rand -hex 16", .usage)
    }
    return String(Digest(secret: "chosen token " + text).description.prefix(32))
  }

  private static func isHex(_ byte: UInt8) -> Bool {
    (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(byte)
      || (UInt8(ascii: "a")...UInt8(ascii: "f")).contains(byte)
  }

  private static func invalid(_ why: String) -> Failure {
    Failure(
      "cannot read the connection string: \(why); it is HOST:PORT/TOKEN/CHECK as add-node "
        + "prints it", .usage)
  }

  package var address: String { "\(host.bracketed):\(port)" }

  /// The string as `add-node` prints it.
  package var text: String { "\(address)/\(token)/\(check)" }
}
