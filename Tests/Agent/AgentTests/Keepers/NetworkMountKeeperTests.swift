import Fakes
import Platform
import Testing

@testable import VolumesFeature

@Suite struct NetworkMountKeeperTests {
  private static let pod = "/var/lib/kubelet/pods/1/volumes/kubernetes.io~"
  private static let table = """
    nas:/a \(pod)nfs/a nfs4 rw 0 0
    nas:/b \(pod)csi/b/mount nfs rw 0 0
    //samba/c \(pod)csi/c/mount cifs rw 0 0
    bucket \(pod)csi/d/mount fuse.rclone rw 0 0
    other:/home /home nfs4 rw 0 0
    """

  @Test("A file server that hangs is named until it answers. Only those of pods are asked")
  func hanging() async throws {
    try await FakeNode.with { node in
      try node.machine.write(Self.table, to: "/proc/self/mounts")
      node.machine.disturb((1, .hangs))
      let bench = KeeperBench([NetworkMountKeeper()], clock: node.machine.clock)
      await bench.leap(by: .seconds(60))
      let text = "pods on n1 cannot use a volume of the file server nas: it does not answer in time"
      #expect(bench.alerts == [text])
      let asked = node.machine.calls.value.filter(\.isProgram)
      #expect(asked.map { $0.name.count { $0 == "~" } } == [2, 1])
      node.machine.disturb(nil)
      await bench.leap(by: .seconds(60))
      #expect(bench.alerts == [])
    }
  }

  @Test(
    "An error is reported, unless the volume is gone or closed to root",
    arguments: [
      ("Stale file handle", 2), ("No such file or directory", 0), ("Permission denied", 0),
    ])
  func failing(error: String, alerts: Int) async throws {
    try await FakeNode.with { node in
      try node.machine.write(Self.table, to: "/proc/self/mounts")
      node.machine.facts.withLock { $0["stat says"] = "stat: cannot read 'a': \(error)" }
      let bench = KeeperBench([NetworkMountKeeper()], clock: node.machine.clock)
      await bench.leap(by: .seconds(60))
      #expect(bench.alerts.map { $0.hasSuffix(error) } == Array(repeating: true, count: alerts))
    }
  }
}
