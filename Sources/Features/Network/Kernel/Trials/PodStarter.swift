// Starts a pod as a kubelet does, through the Container Runtime Interface. The numbers of the
// fields are those of `runtime.v1` in Kubernetes's cri-api.

import Basics
import Datastore
import Glibc
import Membership
package import Platform

/// A container runtime, as the probes use it. Each call throws why it has failed.
package protocol PodStarter: Sendable {
  /// Differs after a change of one of the programs with which pods start.
  var fingerprint: String { get async throws }
  /// Asks the runtime for its version.
  func ping() async throws
  /// Checks, without starting anything, that the kubelet can make the directories of a pod, and
  /// that the pods' cgroup is not frozen.
  func checkHostPrerequisites() async throws
  /// Starts a pod with nothing but its first container, and removes it.
  func startPod() async throws
}

/// A runtime behind a socket.
package struct RuntimeClient: PodStarter {
  private let socket: String
  private let cgroup: String
  private let hasOwnNetwork: Bool
  private let files: [String]
  private let configurations: String
  private let clock: any ServiceClock

  private static let kubeletDirectories = [
    "/var/lib/kubelet/pods", "/var/log/pods", "/var/log/containers",
  ]
  /// The time in which a program that cannot be run has ended.
  private static let settlingTime = Duration.milliseconds(250)

  /// - Parameters:
  ///   - hasOwnNetwork: false for the machine's. Other network plugins ask the API for each pod.
  ///   - files: those that the runtime needs to start a pod.
  ///   - configurations: the directory in which it looks for the network's configuration.
  package init(
    socket: String, usesSystemd: Bool, hasOwnNetwork: Bool, files: [String], configurations: String,
    clock: any ServiceClock
  ) {
    self.socket = socket
    cgroup = usesSystemd ? "/kubepods.slice/kubepods-besteffort.slice" : "/kubepods/besteffort"
    self.hasOwnNetwork = hasOwnNetwork
    self.files = files
    self.configurations = configurations
    self.clock = clock
  }

  package var fingerprint: String {
    get async throws {
      try await LocalMachine.read(configurations) { directory in
        try (files + [socket] + PathReader.names(in: directory).map { "\(directory)/\($0)" }).map(
          Self.fingerprint
        ).joined(separator: ",")
      }
    }
  }

  private static func fingerprint(of path: String) throws -> String {
    try PathReader.status(of: path, followingLinks: true).map {
      "\($0.inode) \($0.mode) \($0.size) \($0.seconds) \($0.nanoseconds)"
    } ?? "none"
  }

  package func ping() async throws { _ = try await call("Version", [], timeout: .seconds(4)) }

  package func checkHostPrerequisites() async throws {
    try await LocalMachine.read(Self.kubeletDirectories[0]) { _ in try checkFiles() }
  }

  private func checkFiles() throws {
    if let (file, thawed) = frozenCgroup {
      throw Failure("all pods are frozen. Run there: echo \(thawed) >\(file)")
    }
    // A kubelet with other directories lacks these.
    for directory in Self.kubeletDirectories where access(directory, W_OK) != 0 && errno != ENOENT {
      throw Failure("\(directory) cannot be written: \(String(cString: strerror(errno)))")
    }
  }

  /// The file that has frozen the pods, in cgroup v1 or v2, and the value that thaws them.
  private var frozenCgroup: (file: String, thawed: String)? {
    let pods = cgroup.dropFirst().prefix { $0 != "/" }
    let switches = [
      (file: "/sys/fs/cgroup/freezer/\(pods)/freezer.state", thawed: "THAWED"),
      (file: "/sys/fs/cgroup/\(pods)/cgroup.freeze", thawed: "0"),
    ]
    return switches.first { file, thawed in
      ProcFiles.text(file).map { $0 != thawed + "\n" } ?? false
    }
  }

  /// The kubelet removes a pod that it does not know. So it cleans up after a failure here, but may
  /// also end this one early: only several failures in a row mean something.
  package func startPod() async throws {
    // The answer has the pod's id in its first field, which is all that the other requests need.
    let id = try await call("RunPodSandbox", request, timeout: .seconds(120))
    await clock.sleep(Self.settlingTime)
    let status = try await call("PodSandboxStatus", id, timeout: .seconds(30))
    _ = try await call("StopPodSandbox", id, timeout: .seconds(30))
    _ = try await call("RemovePodSandbox", id, timeout: .seconds(30))
    guard try Self.isReady(status) else { throw Failure("its first container ends at once") }
  }

  private var request: [UInt8] {
    var request = ProtobufWriter()
    request.addMessage(1) { configuration in
      configuration.addMessage(1) { metadata in
        metadata.add(1, "muster-probe")
        metadata.add(2, KubernetesNames.probeUIDPrefix + hex(Random.bytes(16)))
        metadata.add(3, "kube-system")
      }
      configuration.addMessage(8) { linux in
        linux.add(1, cgroup)
        linux.addMessage(2) { security in
          let networkOfNode: UInt64 = 2
          security.addMessage(1) { $0.add(1, hasOwnNetwork ? 0 : networkOfNode) }
        }
      }
    }
    return request.bytes
  }

  /// The state "ready" is 0, and therefore left out.
  private static func isReady(_ answer: [UInt8]) throws -> Bool {
    guard let status = try field(1, in: answer[...])?.bytes else { return false }
    return try field(3, in: status)?.number ?? 0 == 0
  }

  private static func field(_ number: UInt64, in message: ArraySlice<UInt8>) throws
    -> ProtobufReader.Value?
  {
    var reader = ProtobufReader(message)
    while let field = try reader.next() {
      if field.number == number { return field.value }
    }
    return nil
  }

  private func call(_ method: String, _ request: [UInt8], timeout: Duration) async throws -> [UInt8]
  {
    try await RuntimeSocket(socket).call(method, request, timeout: timeout)
  }
}
