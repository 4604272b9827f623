import Foundation
import Membership
import NodeKit
import Platform
import Projections
import Testing

@testable import VolumesFeature

@Suite final class VolumeTests: Sendable {
  private let base = FileManager.default.temporaryDirectory.path + "/" + UUID().uuidString
  private var directories: VolumeDirectories { VolumeDirectories(DataDirectory(base + "/data")) }

  init() throws { try DataDirectory(base).makeDirectory(base + "/data") }
  deinit { try? FileManager.default.removeItem(atPath: base) }

  private func shell(_ script: String) async throws {
    try await LocalMachine.run(["sh", "-ec", "cd \(base); \(script)"])
  }

  /// Makes the pods 1 and 2, of which the first has the volumes a and b, and the second c.
  private func makePods() async throws -> PodPause {
    let mounts = [(1, "a"), (1, "b"), (2, "c")].map {
      "/dev/x /var/lib/kubelet/pods/0-\($0)/volumes/kubernetes.io~local-volume/pvc-\($1) ext4 rw"
    }
    try await shell(
      """
      echo '\(mounts.joined(separator: "\n"))' >mounts
      for n in 1 2; do
        class=kubepods-burstable
        group=groups/freezer/kubepods.slice/$class.slice/$class-pod0_$n.slice
        mkdir -p $group; echo THAWED >$group/freezer.state; ln -s $group/freezer.state state$n
      done
      """)
    var pause = PodPause()
    pause.mountTable = base + "/mounts"
    pause.cgroups = base + "/groups"
    // A busy machine may take longer than the real limit to begin the pause.
    pause.limit = .seconds(900)
    return pause
  }

  private var states: [String?] {
    get throws { try (1...2).map { try PathReader.text(of: "\(base)/state\($0)") } }
  }

  @Test("A disk without I/O errors is not dead, whatever its volumes have")
  func livingDisk() async throws {
    for script in [
      "true", "mkdir -p data-volumes/pvc-1", "ln -s /nowhere data-volumes/pvc-2",
      "cd data-volumes/pvc-1; mkfifo pipe; ln -s . loop; touch empty; touch ../pvc-3",
      "head -c 9000 /dev/zero >data-volumes/pvc-1/table",
    ] {
      try await shell(script)
      #expect(try await !directories.isDiskDead(), "\(script)")
    }
  }

  @Test("A disk is dead if it gives no block at all, and not for some bad ones")
  func badBlocks() async throws {
    func isDead(_ isBad: @escaping @Sendable (String, Int) -> Bool) async throws -> Bool {
      // Not every temporary directory allows direct reads.
      let disk = DirectAccess(flags: 0) { file, offset in
        let path = try? FileManager.default.destinationOfSymbolicLink(atPath: "/dev/fd/\(file)")
        return isBad(path ?? "", offset)
      }
      return try await directories.isDiskDead(by: disk)
    }
    try await shell("mkdir -p data-volumes/pvc-1; head -c 90000 /dev/zero >data-volumes/pvc-1/db")
    #expect(try await isDead { _, _ in true })
    #expect(try await !isDead { _, offset in offset == 0 })
    #expect(try await !isDead { path, _ in path.hasSuffix("/db") })
    #expect(try PathReader.names(in: base + "/data-volumes/pvc-1") == ["db"])
  }

  @Test("Only the pods of a volume are paused, and they go on whatever becomes of the copy")
  func pausing() async throws {
    let pause = try await makePods()
    await #expect(throws: CancellationError.self) {
      try await pause.whilePaused(pause.users(of: ["pvc-a"])) { _ in
        #expect(try states == ["FROZEN\n", "THAWED\n"])
        throw CancellationError()
      }
    }
    #expect(try states == ["THAWED\n", "THAWED\n"])
  }

  @Test("Another process thaws pods whose copy hangs, and that copy does not count")
  func watchdog() async throws {
    var pause = try await makePods()
    pause.limit = .seconds(1)
    var hasBegun = false
    // With too short a limit for this machine, the copy does not even begin.
    while !hasBegun {
      pause.limit *= 2
      await #expect(throws: Failure.self) {
        try await pause.whilePaused(["0-2"]) { _ in
          hasBegun = true
          while try states[1] != "THAWED\n" { try await Task.sleep(for: .milliseconds(50)) }
        }
      }
    }
    #expect(try states[1] == "THAWED\n")
  }

  @Test(
    "The digest of a folder outlasts a copy, and changes with what a move keeps but the contents",
    arguments: [
      "echo d >>holes; touch -d @7 holes",
      "chmod 600 file", "mv file renamed", "ln -sfn /usr link", "mkdir empty", "touch -d @8 file",
      "python3 -c 'import os; os.setxattr(\"file\", \"user.a\", b\"c\")' || chmod 600 file",
    ])
  func digest(change: String) async throws {
    let base = self.base + "/" + UUID().uuidString
    try await shell(
      #"""
      mkdir -p \#(base)/from/pvc-1 \#(base)/to; cd \#(base)/from/pvc-1
      echo a >file; echo b >"$(printf '\377\n.')"; ln -s /etc link
      truncate -s 9M holes; echo c >>holes
      python3 -c 'import os; os.setxattr("file", "user.a", b"b")' || true
      touch -d @7 file holes
      """#)
    try await shell("cp -a \(base)/from/pvc-1 \(base)/to")
    let original = try DirectoryDigest.of(base + "/from/pvc-1")
    #expect(try DirectoryDigest.of(base + "/to/pvc-1") == original)
    try await shell("cd \(base)/to/pvc-1; cp --sparse=never -p holes full; mv full holes")
    #expect(try DirectoryDigest.of(base + "/to/pvc-1") == original)
    try await shell("cd \(base)/to/pvc-1; \(change)")
    #expect(try DirectoryDigest.of(base + "/to/pvc-1") != original)
  }

  @Test(
    "What a restore replaces, and what has moved away, stays in the trash and does not come back")
  func replacing() async throws {
    let path = try await directories.perform(.init(.make, "pvc-1"), at: .now)
    let arrival = try TransferDirectory(of: "pvc-1", in: 7, directories)
    try await shell(
      """
      touch \(path)/old; mkdir -p data-volumes/transfers/pvc-1.7/data
      cd data-volumes/transfers/pvc-1.7; touch data/new
      """)
    await #expect(throws: Failure.self) { try await TransferDirectory.install([arrival]) }
    try await shell("touch data-volumes/transfers/pvc-1.7/whole")
    try await TransferDirectory.install([arrival])
    #expect(try PathReader.names(in: path) == ["new"])
    try await directories.discard("pvc-1", because: .moved, at: .now)
    #expect(try await directories.perform(.init(.find, "pvc-1"), at: .now) == "")
    let trash = try await directories.inventory(of: nil, at: .now).trash
    let found = try trash.map { "\($0.reason) \(try PathReader.names(in: $0.path).joined())" }
    #expect(found.sorted() == ["moved new", "replaced old"])
  }

  @Test("A copy's memory counts only in the process that wrote it")
  func memory() async throws {
    let copies = PersistentCopies(directories)
    try await shell(
      "mkdir -p data-volumes/copies/pvc-1; echo old >data-volumes/copies/pvc-1/memory")
    let pass = try await copies.open("pvc-1")
    #expect(FileStatus(pass.memory) == nil)
    try await shell("echo new >\(pass.memory)")
    try await copies.close(["pvc-1"])
    let memory = try await copies.open("pvc-1").memory
    #expect(try PathReader.text(of: memory) == "new\n")
  }

  @Test("A node gets only the passwords of its volumes, as the manual derives them")
  func passwords() async throws {
    let digits = String(repeating: "0f", count: 32)
    let key = try #require(BackupKey(Array(" \(digits)\r\n".utf8)))
    let access = key.access(to: try #require(BackupTarget("/b")), credentials: nil, for: ["pvc-1"])
    let derived = try await LocalMachine.run(
      ["sh", "-c", "printf \(digits)pvc-1 | sha256sum | cut -c1-64 | tr -d '\n'"])
    #expect(access.passwords == ["pvc-1": derived])
    #expect(BackupKey(Array("a long passphrase".utf8)) == nil)
  }

  @Test("Credentials are read as people have them, and no message quotes them")
  func credentials() throws {
    let wanted = ["AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "a=b/secret"]
    let files = [
      "export AWS_ACCESS_KEY_ID='id'\r\nexport AWS_SECRET_ACCESS_KEY=\"a=b/secret\"\r\n",
      "[default]\n# mine\naws_access_key_id = id\n\naws_secret_access_key = a=b/secret",
    ]
    for text in files {
      let stored = try BucketCredentials(parsing: Array(text.utf8)).file(salt: [1])
      #expect(
        try BucketCredentials(stored: stored).variables == wanted)
    }
    for text in [
      "secret", "AWS_ACCESS_KEY_ID=secret", files[0] + "LD_PRELOAD=secret", files[0] + files[1],
    ] {
      let failure = #expect(throws: Failure.self) {
        try BucketCredentials(parsing: Array(text.utf8))
      }
      #expect(failure?.message.contains("secret") == false)
    }
    for target in ["s3:https://id:secret@host/b", "sftp://me:secret@host/b", "s3:host", "backups"] {
      #expect(SettingKey.problem(Setting("backup.to", target))?.contains("secret") == false)
    }
  }

}
