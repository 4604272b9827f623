import ControllerKit
import KubernetesObjects
import Membership
import Projections

/// Sends a stranger's request to a denied path, so that muster says what it has seen.
struct DenialTrial {
  /// The requests of one pass. Each starts a program.
  private static let limit = 40
  /// No application has this name for a host or a page.
  private static let word = "muster-check"

  private let interval: Duration
  private var count = 0

  init(every interval: Duration) { self.interval = interval }

  /// Returns what becomes of the requests for some paths that have denials.
  mutating func effect(on paths: [IngressPath], _ pass: inout ControllerPass) -> String {
    var isProven = !paths.isEmpty
    for path in paths {
      let urls = Self.addresses(within: path)
      if urls.isEmpty { isProven = false }
      for url in urls {
        guard let status = status(of: url, &pass) else {
          isProven = false
          continue
        }
        // The redirect to HTTPS stands above every denial.
        let isRedirect = url.hasPrefix("http:") && (300..<400).contains(status)
        if isRedirect, !urls.contains(where: { $0.hasPrefix("https:") }) { isProven = false }
        if status != 403, !isRedirect {
          return "may be open, since \(url) answers with \(status) in spite of muster's denial"
        }
      }
    }
    return isProven ? "answers with 403" : "gets a rule that denies its requests"
  }

  private mutating func status(of url: String, _ pass: inout ControllerPass) -> Int? {
    count += 1
    guard count <= Self.limit, let ingress = IngressController.address(&pass) else { return nil }
    let reply = pass.ask("request \(url)", .ingress(.request(url, at: ingress)), every: interval)
    guard case .status(let status) = reply?.result else { return nil }
    return status
  }

  /// Returns a URL that the denial matches, for each scheme; none if muster cannot make one up.
  private static func addresses(within path: IngressPath) -> [String] {
    guard !path.shape.isSelective else { return [] }
    let denial = path.denial(priority: 1)
    let needsTLS = denial[router: "tls"] == "true" || denial[router: "tls.options"] != nil
    var schemes = denial.entryPoints.contains("websecure") ? ["https"] : []
    if denial.entryPoints.contains("web"), !needsTLS { schemes.append("http") }
    // The denial cannot have an alias that is an IP address.
    let hosts = ([path.host] + path.hosts.dropFirst().filter { !HostName.fitsRule($0) }).map {
      $0.isEmpty ? "\(word).invalid" : $0.replacing("*", with: word)
    }
    var page = path.shape.stem
    // A more specific rule may have the path itself.
    if path.shape.matcher != .exact { page += (page.hasSuffix("/") ? "" : "/") + word }
    return hosts.flatMap { host in schemes.map { "\($0)://\(host)\(page)" } }
  }
}
