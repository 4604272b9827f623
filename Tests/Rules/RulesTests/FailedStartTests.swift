import Projections
import Testing

@testable import Rules

@Suite("Pods whose start fails because of their machine")
struct FailedStartTests {
  private static let token = #"FailedMount: SetUp failed for volume "kube-api-access-x": no mount"#
  private static let secret = #"FailedMount: SetUp failed for volume "a": secret "a" not found"#
  private static let pull = #"Failed: Failed to pull image "a": connection refused"#

  /// Each line is a reason and a message, all of one second. A line's repetition has a star.
  private func text(_ lines: String...) -> String? {
    var pod = Pod(named: "a", in: "shop")
    pod.spec.nodeName = "n2"
    let events = lines.enumerated().map { place, line in
      var event = KubernetesEvent(named: "a.\(place)", in: "shop")
      event.source = ["component": "kubelet"]
      event.type = line.hasPrefix("Failed") ? "Warning" : "Normal"
      event.reason = String(line.prefix(while: \.isLetter))
      event.message = String(line.dropFirst(event.reason.count + 2))
      event.count = line.hasSuffix("*") ? 2 : 1
      return event
    }
    return FailedStart.alert(of: pod, with: events.reversed())?.text
  }

  @Test("A step that every pod takes is named with the kubelet's words")
  func machine() {
    let start = "the pod shop/a does not start on n2: "
    #expect(text("FailedCreatePodSandBox: no resolv.conf") == start + "no resolv.conf")
    #expect(text(Self.token) != nil)
    #expect(text("Pulled", "Failed: Error: write etc-hosts: no space left on device") != nil)
    #expect(text("Pulled", "Failed: Error: failed to create containerd container: no") != nil)
  }

  @Test("A pod's own fault, or a slow start, is no alert")
  func pod() {
    #expect(text() == nil)
    #expect(text("Pulling") == nil)
    #expect(text(Self.secret) == nil)
    #expect(text(#"Failed: Failed to pull image "a": docker.io/library/a: not found"#) == nil)
    #expect(text(#"FailedCreatePodSandBox: no runtime for "gvisor" is configured"#) == nil)
  }

  @Test("A failure counts through the kubelet's next attempts, until the pod gets further")
  func order() {
    #expect(text(Self.pull, "Failed: Error: ErrImagePull", "BackOff", "Pulling *") != nil)
    #expect(text(Self.pull, "Pulled") == nil)
    #expect(text(Self.token, "Pulling") == nil)
    #expect(text(Self.token, Self.secret) == nil)
  }
}
