/// A resolv.conf, as the kubelet reads it.
struct ResolverFile: Equatable, Sendable {
  /// All lines but those with search domains.
  private let otherLines: [String]
  /// The domains of the last line `search`, without final dots.
  let searchDomains: [String]

  init(_ text: String) {
    var lines: [String] = []
    var domains: [String] = []
    for line in text.split(whereSeparator: \.isNewline) {
      let words = line.split(whereSeparator: \.isWhitespace)
      if words.first == "search" {
        domains = words.dropFirst().map { $0.split(separator: ".").joined(separator: ".") }
      } else {
        lines.append(String(line))
      }
    }
    otherLines = lines
    searchDomains = domains.filter { !$0.isEmpty }
  }

  /// Returns the file without some search domains.
  func text(without unwanted: [String]) -> String {
    let kept = searchDomains.filter { !unwanted.contains($0) }
    let search = kept.isEmpty ? [] : ["search " + kept.joined(separator: " ")]
    return (otherLines + search).map { $0 + "\n" }.joined()
  }
}
