package import Basics
import Membership
package import Platform

/// Sends the packets of probes from one place in the network. Each call throws why it has failed.
package protocol ProbeSender: Sendable {
  /// Begins a TCP connection, and drops it once the other end has answered.
  func knock(at host: Host, port: UInt16) async throws(Failure)
  /// Asks a DNS server for the Service `kubernetes`.
  func resolve(at host: Host, domain: String) async throws(Failure)
  /// Sends packets of a size until one comes back.
  func ping(_ host: Host, size: Int, limit: Duration) async throws(Failure)
}

/// Sends from a network namespace, or from the machine itself.
package struct SystemProbeSender: ProbeSender {
  /// TCP repeats its first packet after a second.
  package static let limit: Duration = .seconds(2)
  private static let longestPause = Duration.milliseconds(50)

  private let namespace: String?
  private let clock: any ServiceClock

  /// - Parameter namespace: the file on which one is mounted; nil for the machine.
  package init(in namespace: String?, clock: any ServiceClock) {
    self.namespace = namespace
    self.clock = clock
  }

  package func knock(at host: Host, port: UInt16) async throws(Failure) {
    let socket = try ProbeSocket(.tcp, isIPv6: host.isIPv6, in: namespace)
    socket.leaveHandshakeOpen()
    try socket.connect(to: host, port: port)
    guard try await wait(Self.limit, for: socket.isConnected) else { throw Self.silence }
  }

  package func resolve(at host: Host, domain: String) async throws(Failure) {
    let socket = try ProbeSocket(.udp, isIPv6: host.isIPv6, in: namespace)
    try socket.connect(to: host, port: 53)
    let question = DNSQuestion(domain: domain, isIPv6: host.isIPv6)
    try await exchange(question.bytes, over: socket, limit: Self.limit) { answer throws(Failure) in
      guard question.isAnswered(by: answer) else {
        throw Failure("it does not know kubernetes.default.svc.\(domain)")
      }
      return true
    }
  }

  /// Returns whether a DNS server has an address of either family for a name.
  package func hasAddress(_ name: String, at server: Host) async throws(Failure) -> Bool {
    for isIPv6 in [false, true] {
      let socket = try ProbeSocket(.udp, isIPv6: server.isIPv6, in: namespace)
      try socket.connect(to: server, port: 53)
      let question = DNSQuestion(name: name, isIPv6: isIPv6)
      var isFound = false
      try await exchange(question.bytes, over: socket, limit: .seconds(1)) {
        answer throws(Failure) in
        isFound = question.isAnswered(by: answer)
        guard isFound || question.isDenied(by: answer) else { throw Failure("it reports an error") }
        return true
      }
      if isFound { return true }
    }
    return false
  }

  package func ping(_ host: Host, size: Int, limit: Duration) async throws(Failure) {
    let socket = try ProbeSocket(.icmp, isIPv6: host.isIPv6, in: namespace)
    try socket.connect(to: host, port: 0)
    let request = EchoRequest(size: size, isIPv6: host.isIPv6)
    try await exchange(request.bytes, over: socket, limit: limit) { request.isAnswered(by: $0) }
  }

  /// The error if nothing comes back, not even a refusal.
  package static let silence: Failure = Failure("no answer", .timedOut)

  /// Returns whether a failure of a probe is `silence`. No other has that code.
  package static func isSilence(_ failure: Failure) -> Bool { failure.exitCode == .timedOut }

  /// Sends a datagram, and once more after half of the time.
  private func exchange(
    _ bytes: [UInt8], over socket: ProbeSocket, limit: Duration,
    isAnswer: ([UInt8]) throws(Failure) -> Bool
  ) async throws(Failure) {
    func hasAnswer() throws(Failure) -> Bool {
      // Any pod may send here, so not everything is read at once.
      for _ in 0..<100 {
        guard let datagram = try socket.receive() else { break }
        if try isAnswer(datagram) { return true }
      }
      return false
    }
    for _ in 1...2 {
      try socket.send(bytes)
      if try await wait(limit / 2, for: hasAnswer) { return }
    }
    throw Self.silence
  }

  /// Looks once more after the limit, so that a busy agent does not take its delay for a loss.
  private func wait(_ limit: Duration, for condition: () throws(Failure) -> Bool)
    async throws(Failure) -> Bool
  {
    let deadline = clock.now + limit
    var pause = Duration.milliseconds(2)
    while true {
      let isLast = clock.now >= deadline
      if try condition() { return true }
      guard !isLast, await clock.sleep(pause) else { return false }
      pause = min(pause * 2, Self.longestPause)
    }
  }
}
