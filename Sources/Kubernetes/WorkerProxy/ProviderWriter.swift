// Updates the list of servers in provider.yaml and leaves the rest to the operator. Only the lines
// of the list are replaced, so that an operator's health check, servers transport or comments
// survive every refresh.

import Basics
import Membership
import Platform
import Projections

/// Creates the new text of provider.yaml.
enum ProviderWriter {
  /// Returns the text with these servers.
  /// - Parameters:
  ///   - servers: must not be empty; else this throws `ProviderFile.Empty`.
  ///   - old: the current text. If it cannot be parsed, the result is a new file.
  static func text(_ servers: [Address], replacing old: [UInt8]?, file: String) throws -> [UInt8] {
    let newFile = Array(try ProviderFile.render(servers).utf8)
    guard let old, let document = try? YAMLDocument(old),
      let list = try? ProviderReader.servers(in: document), list.list != nil
    else { return newFile }
    guard let text = try? replace(list, in: document.text, with: servers) else { return newFile }
    let edited = Array(text.utf8)
    let parsed = try? ProviderReader.addresses(edited, file: file)
    return parsed.map { Set($0) } == Set(servers) ? edited : newFile
  }

  /// Returns the text with an empty list; nil if it cannot be parsed.
  static func withoutServers(_ old: [UInt8]) -> [UInt8]? {
    guard let document = try? YAMLDocument(old),
      let servers = try? ProviderReader.servers(in: document), let items = servers.list
    else { return nil }
    return items.isEmpty
      ? old : (try? replace(servers, in: document.text, with: [])).map { Array($0.utf8) }
  }

  /// Replaces the list in the text. A list in block style is replaced line by line, from its first
  /// item to the next line that is not indented deeper.
  private static func replace(
    _ list: YAMLNode, in text: String, with servers: [Address]
  ) throws -> String {
    var lines = text.split(separator: "\n", omittingEmptySubsequences: false)
    let start = list.line - 1
    guard lines.indices.contains(start) else { throw TextError("its list has no line") }
    let indent = lines[start].prefix { $0 == " " }
    if lines[start].dropFirst(indent.count) == "[]" {
      let items = try ProviderFile.serverLines(servers)
      lines.replaceSubrange(start...start, with: items.map { indent.dropFirst(2) + $0 })
      return lines.joined(separator: "\n")
    }
    guard lines[start].dropFirst(indent.count).hasPrefix("-") else {
      let items = servers.map { "{address: \"\($0)\"}" }.joined(separator: ", ")
      var scalars = Array(text.unicodeScalars)
      scalars.replaceSubrange(list.range, with: "[\(items)]".unicodeScalars)
      return String(String.UnicodeScalarView(scalars))
    }
    var end = start + 1
    for index in end..<lines.count {
      let depth = lines[index].prefix { $0 == " " }.count
      let rest = lines[index].dropFirst(depth)
      // Comments between two items belong to the list; those after the last item do not.
      if rest.isEmpty || rest.hasPrefix("#") { continue }
      guard depth > indent.count || depth == indent.count && rest.hasPrefix("-") else { break }
      end = index + 1
    }
    // Unlike the items, an empty list must be indented deeper than its key.
    let items = try servers.isEmpty ? ["  []"] : ProviderFile.serverLines(servers)
    lines.replaceSubrange(start..<end, with: items.map { indent + $0 })
    return lines.joined(separator: "\n")
  }
}
