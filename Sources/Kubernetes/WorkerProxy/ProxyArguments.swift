// Reads args/apiserver-proxy in MicroK8s's format: one flag a line, its value after a space or an
// equals sign, with empty lines and comments between them.

import Basics
import Membership
package import NodeFiles
import NodeOptions
import PlainText
package import Platform
import YAML

/// The flags of a worker's proxy.
package struct ProxyArguments: Equatable {
  /// The longest time between refreshes, in seconds. 0 leaves provider.yaml to the operator.
  package var refreshInterval: Duration = .seconds(30)
  /// Messages about lines with unknown flags, with file and line.
  package var unknownFlags: [String] = []

  package static func load(_ directory: DataDirectory) throws(Failure) -> ProxyArguments {
    guard let bytes = try directory.read(directory.proxyArguments) else { return ProxyArguments() }
    return try parse(bytes, file: directory.proxyArguments)
  }

  /// - Throws: `Failure` (exit code 2) with file and line.
  static func parse(_ bytes: [UInt8], file: String) throws(Failure) -> ProxyArguments {
    let text: String
    do throws(TextError) {
      text = TextFile.normalizeTypography(try TextFile.decode(bytes))
    } catch {
      throw Failure(file, error, .usage)
    }
    var arguments = ProxyArguments()
    for (index, line) in text.split(separator: "\n", omittingEmptySubsequences: false).enumerated()
    {
      let words = line.drop { "- \t".contains($0) }
        .split(maxSplits: 1, whereSeparator: { " \t=".contains($0) })
      guard let flag = words.first?.lowercased(), !flag.hasPrefix("#") else { continue }
      // MicroK8s's other flags give the paths of files, which are fixed here.
      if ["traefik-config", "kubeconfig"].contains(flag) { continue }
      guard flag == "refresh-interval" else {
        arguments.unknownFlags.append(
          "\(file):\(index + 1): \(quoted(flag)) is no option and is not used; "
            + "the nearest one is --refresh-interval")
        continue
      }
      let value = words.count > 1 ? trimmed(words[1]) : ""
      do throws(Failure) {
        arguments.refreshInterval = try DurationText.parse(value, allowingZero: true)
      } catch {
        throw Failure(
          "\(file):\(index + 1): --refresh-interval: \(error); 0 leaves provider.yaml alone",
          .usage)
      }
    }
    return arguments
  }

  /// Removes a comment and surrounding spaces and quotes.
  private static func trimmed(_ text: Substring) -> String {
    let surrounding: Set<Character> = [
      " ", "\t", "\"", "'", "\u{201c}", "\u{201d}", "\u{2018}", "\u{2019}",
    ]
    let comment = text.firstRange(of: " #")?.lowerBound ?? text.endIndex
    var out = text[..<comment].drop { surrounding.contains($0) }
    while let last = out.last, surrounding.contains(last) { out.removeLast() }
    return String(out)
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
