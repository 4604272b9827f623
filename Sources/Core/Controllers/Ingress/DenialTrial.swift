import IngressRules
import KubernetesObjects
import Membership
import Projections

/// Sends a stranger's request to a denied path, so that muster says what it has seen.
struct DenialTrial {
  /// The denials that are tried in one pass. Each request starts a program.
  private static let limit = 20
  /// No application has this name for a host or a page.
  private static let word = "muster-check"

  private let interval: Duration
  private var count = 0

  init(every interval: Duration) { self.interval = interval }

  /// Returns what becomes of the requests for a path that has a denial.
  mutating func effect(on path: IngressPath?, _ pass: inout ControllerPass) -> String {
    let untried = "gets a rule that denies its requests"
    count += 1
    guard count <= Self.limit, let url = path.flatMap(Self.address(within:)),
      let ingress = IngressController.address(&pass)
    else { return untried }
    let reply = pass.ask("request \(url)", .site(.request(url, at: ingress)), every: interval)
    guard case .status(let status?) = reply?.result else { return untried }
    if status == 403 { return "answers with 403" }
    // The redirect to HTTPS stands above every denial.
    if url.hasPrefix("http:"), (300..<400).contains(status) { return untried }
    return "may be open, since \(url) answers with \(status) in spite of muster's denial"
  }

  /// Returns a URL that the denial matches; nil if muster cannot make one up.
  private static func address(within path: IngressPath) -> String? {
    let entryPoints = path.denial(priority: 1).entryPoints
    guard !path.shape.isSelective, entryPoints.contains(where: Ingress.usualEntryPoints.contains)
    else { return nil }
    let scheme = entryPoints.contains("websecure") ? "https" : "http"
    let host = path.host.isEmpty ? "\(word).invalid" : path.host.replacing("*", with: word)
    let stem = path.shape.stem
    if path.shape.matcher == .exact { return "\(scheme)://\(host)\(stem)" }
    // A more specific rule may have the path itself.
    return "\(scheme)://\(host)\(stem)\(stem.hasSuffix("/") ? "" : "/")\(word)"
  }
}
