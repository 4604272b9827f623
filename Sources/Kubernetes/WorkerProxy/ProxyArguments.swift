// Reads args/apiserver-proxy as MicroK8s does: flags on one line or on several, each value after a
// space or an equals sign, with empty lines and comments between them.

import Basics
import Membership
package import NodeKit
package import Platform

/// The flags of a worker's proxy.
package struct ProxyArguments: Equatable, Sendable {
  /// The longest time between refreshes, in seconds. 0 leaves provider.yaml to the operator.
  package var refreshInterval: Duration = .seconds(30)
  /// Messages about lines with unknown flags, with file and line.
  package var unknownFlags: [String] = []

  /// Whether provider.yaml belongs to the operator, who then chooses the API servers.
  package var isPinned: Bool { refreshInterval == .zero }

  package static func load(_ directory: DataDirectory) throws(Failure) -> ProxyArguments {
    guard let bytes = try directory.read(directory.proxyArguments) else { return ProxyArguments() }
    return try parse(bytes, file: directory.proxyArguments)
  }

  /// - Throws: `Failure` (exit code 2) with file and line.
  static func parse(_ bytes: [UInt8], file: String) throws(Failure) -> ProxyArguments {
    let text: String
    do throws(TextError) {
      text = try TextFile.decodeOptions(bytes)
    } catch {
      throw Failure(file, error, .usage)
    }
    var arguments = ProxyArguments()
    for flag in flags(in: text) {
      // MicroK8s's other flags give the paths of files, which are fixed here.
      if ["traefik-config", "kubeconfig"].contains(flag.name) { continue }
      guard flag.name == "refresh-interval" else {
        arguments.unknownFlags.append(
          "\(file):\(flag.line): \(quoted(flag.name)) is no option and is not used; "
            + "the nearest one is --refresh-interval")
        continue
      }
      do throws(Failure) {
        arguments.refreshInterval = try DurationText.parse(
          flag.value.joined(separator: " "), allowingZero: true)
      } catch {
        throw Failure(
          "\(file):\(flag.line): --refresh-interval: \(error); 0 leaves provider.yaml alone", .usage
        )
      }
    }
    return arguments
  }

  private struct Flag {
    var line: Int
    /// In lower case, and without dashes before it.
    var name: String
    /// The words up to the next flag.
    var value: [String]
  }

  /// Splits a text into flags. At the start of a line, a flag needs no dashes.
  private static func flags(in text: String) -> [Flag] {
    var flags: [Flag] = []
    for (number, line) in zip(1..., text.split(separator: "\n", omittingEmptySubsequences: false)) {
      for (position, word) in words(of: line).enumerated() {
        let name = word.drop { $0 == "-" }
        let hasDashes = word.first == "-" && name.first?.isLetter == true
        let lacksValue = flags.last?.value.isEmpty == true
        guard hasDashes || position == 0 && !lacksValue else {
          flags[flags.count - 1].value.append(word)
          continue
        }
        let parts = name.split(separator: "=", maxSplits: 1).map(String.init)
        flags.append(
          Flag(
            line: number, name: parts.first?.lowercased() ?? word, value: Array(parts.dropFirst())))
      }
    }
    return flags
  }

  /// Returns the words before a comment, without quotes, lone dashes and a line's continuation.
  private static func words(of line: Substring) -> [String] {
    line.filter { !"\"'".contains($0) }
      .split(whereSeparator: \.isWhitespace).prefix { !$0.hasPrefix("#") }
      .filter { word in !word.allSatisfy { "-\\".contains($0) } }.map(String.init)
  }

  /// Writes the default flags when a node becomes a worker, unless the file exists.
  package static func writeDefaults(_ directory: DataDirectory) throws(Failure) {
    guard try directory.read(directory.proxyArguments) == nil else { return }
    let text = """
      --traefik-config \(directory.path)/args/traefik/traefik.yaml
      --refresh-interval 30s

      """
    try directory.write(Array(text.utf8), to: directory.proxyArguments)
  }
}
