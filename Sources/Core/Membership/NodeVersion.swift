// What a node reports about its programs. From event schema 3 on, events have a field for each
// part. Earlier ones, and requests, have all of it in one field that release 0.1.0 can read, in the
// form of build metadata in semantic versions:
//
//   0.2.0+kubernetes          the operator runs an API server on this node
//   0.2.0+kubernetes.1.34.3   muster runs a control plane and a kubelet of that release
//   0.2.0+kubelet.1.34.3      muster runs a kubelet of that release
//   0.2.0+arbiter             the node votes, and serves no Kubernetes API
//   0.2.0@rack%207            its failure domain has changed since the join

/// The parts of a node's version field. Nothing else takes that field apart, or composes it.
package struct NodeVersion: Hashable, Sendable {
  /// What a node does for Kubernetes.
  package enum Duty: String, Sendable {
    case apiServer = "+kubernetes"
    case kubelet = "+kubelet"
    case arbiter = "+arbiter"
  }

  /// The field without the failure domain.
  package let text: String
  /// As the operator typed it; nil if it is the one that the node joined with.
  package var failureDomain: String?

  package init(field: String) {
    let at = field.firstIndex(of: "@")
    text = String(field[..<(at ?? field.endIndex)])
    failureDomain = at.map { FailureDomain.decoded(String(field[$0...].dropFirst())) }
  }

  package init(_ release: String, duty: Duty? = nil, kubernetes: KubernetesRelease? = nil) {
    text = release + (duty.map { $0.rawValue + (kubernetes.map { ".\($0)" } ?? "") } ?? "")
  }

  package var field: String { failureDomain.map { "\(text)@\(FailureDomain.encoded($0))" } ?? text }

  /// Whether its parts say all that the field does.
  package var isComposed: Bool {
    !text.utf8.contains(UInt8(ascii: "+"))
      || NodeVersion(release, duty: duty, kubernetes: kubernetes).text == text
  }

  private var suffix: Substring.UTF8View { text.utf8.drop { $0 != UInt8(ascii: "+") } }

  /// The release of muster.
  package var release: String { String(text[..<suffix.startIndex]) }

  /// Whether it is 0.1.0, whose records have no duty.
  fileprivate var isFirstRelease: Bool { release == "0.1.0" }

  /// Returns whether its release of muster is earlier than another, like `0.4.0`.
  package func precedes(_ other: String) -> Bool {
    func numbers(_ text: String) -> [Int] {
      text.split(separator: ".").map { Int($0.prefix(while: \.isNumber)) ?? 0 }
    }
    return numbers(release).lexicographicallyPrecedes(numbers(other))
  }

  package var duty: Duty? {
    if suffix.starts(with: Duty.apiServer.rawValue.utf8) { return .apiServer }
    if suffix.starts(with: Duty.kubelet.rawValue.utf8) { return .kubelet }
    return suffix.elementsEqual(Duty.arbiter.rawValue.utf8) ? .arbiter : nil
  }

  /// The release of Kubernetes that muster runs on the node; nil if it runs none.
  package var kubernetes: KubernetesRelease? {
    KubernetesRelease(Substring(suffix).drop { $0 != "." }.dropFirst())
  }
}

extension NodeRecord {
  /// The version of the node's program, with its duty.
  package var version: String { reported.text }
  package var kubernetes: KubernetesRelease? { reported.kubernetes }

  /// Whether the node runs a Kubernetes API server. Otherwise it serves muster's read-only API.
  package var hasKubernetes: Bool { reported.duty == .apiServer }
  package var mayHaveKubernetes: Bool { hasKubernetes || reported.isFirstRelease }

  /// Whether it is a control-plane node that serves no Kubernetes API.
  package var isArbiter: Bool { role == .controlPlane && reported.duty == .arbiter }

  /// Returns the version field to record after the node reported `field`. A domain that the node
  /// does not report stays. The domain that it joined with is left out.
  package func versionField(updatedWith field: String) -> String {
    var version = NodeVersion(field: field)
    let current = version.failureDomain ?? failureDomain
    version.failureDomain = current == FailureDomain.decoded(domainField) ? nil : current
    return version.field
  }
}
