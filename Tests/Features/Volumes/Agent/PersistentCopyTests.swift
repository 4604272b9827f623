import Fakes
import FeatureKit
import Membership
import NodeKit
import Platform
import Testing

@testable import VolumesFeature

@Suite("The copy for a backup is only a cache", .timeLimit(.minutes(5)))
struct PersistentCopyTests {
  private static let row = "/data-volumes/copies/pvc-1/pvc-1/row"

  @Test("When bytes or inodes run short, its job ends and it is deleted", arguments: [true, false])
  func duringJob(lacksInodes: Bool) async throws {
    try await FakeNode.with { node in
      let machine = node.machine
      for file in [Self.row, "/data-volumes/trash/pvc-2.5/row"] { try machine.write("", to: file) }
      let copies = PersistentCopies(VolumeDirectories(node.directory))
      await #expect(throws: PausedCopy.Obstacle.self) {
        try await copies.using(["pvc-1"]) {
          // The trash waits for a copy that is in use.
          guard try await copies.reclaimSpace() else { return }
          // The kubelet evicts at 5 % of the inodes, and the trash gives way at 7 % of the bytes.
          if lacksInodes { node.system.freeInodes.replace(by: 70_000) }
          node.system.isCrowded.replace(by: !lacksInodes)
          try await Task.sleep(for: .seconds(3600))
        }
      }
      #expect(FileStatus(machine.path(Self.row)) == nil)
    }
  }

  @Test("A transfer ends before it takes the kubelet's reserve", arguments: [true, false])
  func reserve(lacksInodes: Bool) async throws {
    try await FakeNode.with { node in
      let machine = node.machine
      let trash = ["pvc-2.5", "pvc-3.5"].map { "/data-volumes/trash/\($0)/row" }
      for file in trash + [Self.row] { try machine.write("", to: file) }
      await #expect(throws: Failure.self) {
        try await VolumeDirectories(node.directory).keepingReserve {
          if lacksInodes { node.system.freeInodes.replace(by: 55_000) }
          node.system.isCrowded.replace(by: !lacksInodes)
          // It stands for a transfer that only its cancellation ends.
          try await Task.sleep(for: .seconds(3600))
        }
      }
      #expect(FileStatus(machine.path(Self.row)) == nil)
    }
  }

  @Test("However large a disk is, 14 GB are room, and pods are evicted only below 11 GB")
  func largeDisk() throws {
    func budget(free: Int, isShared: Bool = true, reserve: String = DiskReserve.usual) throws
      -> DiskBudget
    {
      var disk = try SystemAccess().space(at: "/")
      (disk.size, disk.free, disk.inodes) = (4_000_000_000_000, free * 1_000_000_000, 0)
      return DiskBudget(disk: disk, isShared: isShared, ofKubelet: DiskReserve(reserve))
    }
    #expect(try !budget(free: 14).isFull(for: .idleCopy))
    #expect(try budget(free: 11).isNearEviction && !budget(free: 12).isNearEviction)
    #expect(try !budget(free: 0, isShared: false).isNearEviction)
    #expect(try budget(free: 600, reserve: "off").isNearEviction)
  }

  @Test("Something else has written to it: it is not trusted")
  func foreignWrite() async throws {
    try await FakeNode.with { node in
      try node.machine.write("right", to: Self.row)
      let copies = PersistentCopies(VolumeDirectories(node.directory))
      try await copies.close(["pvc-1"])
      #expect(try await copies.isIntact("pvc-1"))
      try node.machine.write("another", to: Self.row)
      #expect(try await !copies.isIntact("pvc-1"))
    }
  }

  @Test("An idle one stays until inodes run short")
  func idle() async throws {
    try await FakeNode.with { node in
      let machine = node.machine
      for file in [Self.row, "/data-volumes/pvc-1/row"] { try machine.write("", to: file) }
      for free in [110_000, 90_000] {
        node.system.freeInodes.replace(by: free)
        try await PersistentCopies(VolumeDirectories(node.directory)).tidy(at: .now)
        #expect((FileStatus(machine.path(Self.row)) != nil) == (free > 100_000))
      }
    }
  }
}
