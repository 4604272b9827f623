import Basics
import Foundation
import Membership
import TestSupport
import Testing

@testable import NodeKit
@testable import Platform

@Suite("The files for joining nodes")
struct JoinBundleTests {
  private func scratchWithBundle(_ files: [String: String]) throws -> ScratchDirectory {
    let scratch = try ScratchDirectory()
    for (path, text) in files { try scratch.write(text, "bundle/control-plane/" + path) }
    return scratch
  }

  /// Returns why the bundle is refused; nil if it is accepted.
  private func refusal(
    _ scratch: ScratchDirectory, reading: (String) throws -> Void = { _ in }
  ) -> String? {
    do {
      _ = try JoinBundle(for: .controlPlane, scratch.directory) { try? reading($0) }
      return nil
    } catch {
      return (error as? APIError)?.error ?? "\(error)"
    }
  }

  private func received(_ scratch: ScratchDirectory, _ path: String) throws -> String? {
    try scratch.directory.read(scratch.directory.received + "/" + path).map {
      String(decoding: $0, as: UTF8.self)
    }
  }

  @Test("Files and directories arrive unchanged, and replace those of an earlier join")
  func roundTrip() throws {
    let scratch = try scratchWithBundle(["pki/ca.crt": "certificate", "token": "secret\0\u{ff}"])
    let bundle = try JoinBundle(for: .controlPlane, scratch.directory)
    #expect(bundle.files.map(\.path) == ["pki/ca.crt", "token"])
    #expect(try JoinBundle(for: .worker, scratch.directory).isEmpty)
    try scratch.write("old", "received/pki/old")
    let arrived = try JoinBundle(bundle.encoded)
    #expect(arrived.digest == bundle.digest && bundle.digest != nil)
    for _ in 0..<2 {
      try arrived.store(scratch.directory)
      #expect(try received(scratch, "pki/ca.crt") == "certificate")
      #expect(try received(scratch, "token") == "secret\0\u{ff}")
      #expect(try received(scratch, "pki/old") == nil)
      #expect(!scratch.directory.exists(scratch.directory.received + ".new"))
    }
    for (path, mode) in [("", 0o700), ("/pki", 0o700), ("/token", 0o600)] {
      let attributes = try FileManager.default.attributesOfItem(
        atPath: scratch.directory.received + path)
      #expect(attributes[.posixPermissions] as? Int == mode)
    }
    try JoinBundle([]).store(scratch.directory)
    #expect(!scratch.directory.exists(scratch.directory.received))
  }

  @Test("The digest depends on each name and content, and on the boundary between them")
  func digests() throws {
    func digest(_ files: [(String, String)]) throws -> Basics.Digest? {
      try JoinBundle(
        files.map { BundleFile(path: $0.0, content: Data($0.1.utf8).base64EncodedString()) }
      ).digest
    }
    let all = [
      try digest([("a", "b")]), try digest([("ab", "")]), try digest([("a", "c")]),
      try digest([("b", "b")]), try digest([("a", ""), ("b", "")]),
      try digest([("a", "b"), ("b", "")]),
    ]
    #expect(Set(all).count == all.count)
    #expect(try digest([("b", "1"), ("a", "2")]) == digest([("a", "2"), ("b", "1")]))
    #expect(try digest([]) == nil)
  }

  @Test("All files together can have a megabyte, and not one byte more")
  func limit() throws {
    let half = String(repeating: "x", count: JoinBundle.maximumSize / 2)
    let scratch = try scratchWithBundle(["a": half, "b": half])
    #expect(refusal(scratch) == nil)
    try scratch.write("x", "bundle/control-plane/c")
    #expect(refusal(scratch)?.contains("control-plane/c") == true)
    #expect(refusal(scratch)?.contains("1024 KiB") == true)
  }

  @Test("Symbolic links are refused by name: to a file, to a directory, and for the whole bundle")
  func links() throws {
    let scratch = try scratchWithBundle(["a": ""])
    try scratch.write("elsewhere", "secret")
    try scratch.link("bundle/control-plane/ca.key", to: scratch.directory.path + "/secret")
    #expect(refusal(scratch)?.contains("ca.key") == true)
    #expect(refusal(scratch)?.contains("symbolic link") == true)
    try FileManager.default.removeItem(
      atPath: scratch.directory.bundle + "/control-plane/ca.key")
    try scratch.link("bundle/control-plane/pki", to: scratch.directory.path)
    #expect(refusal(scratch)?.contains("pki, which joiners are to be given, is a symbolic") == true)
    try FileManager.default.removeItem(atPath: scratch.directory.bundle + "/control-plane")
    try scratch.link("bundle/control-plane", to: scratch.directory.path)
    #expect(refusal(scratch)?.contains("not a directory") == true)
  }

  @Test(
    "Files that their owner cannot read or that other users can access are refused, also for root",
    arguments: [0o000, 0o200, 0o640, 0o604, 0o620])
  func modes(_ mode: Int) throws {
    let scratch = try scratchWithBundle(["ca.key": ""])
    try scratch.chmod("bundle/control-plane/ca.key", mode)
    #expect(refusal(scratch)?.contains("ca.key") == true)
  }

  @Test("Files of other types, such as pipes, are refused without being opened")
  func pipes() throws {
    let scratch = try scratchWithBundle(["a": ""])
    #expect(mkfifo(scratch.directory.bundle + "/control-plane/pipe", 0o600) == 0)
    #expect(
      refusal(scratch)?.contains("pipe, which joiners are to be given, is not a plain") == true)
  }

  enum ConcurrentChange: CaseIterable {
    case content, growth, replacement, another, gone
  }

  @Test("A bundle that changes while it is read is refused", arguments: ConcurrentChange.allCases)
  func changing(_ change: ConcurrentChange) throws {
    let scratch = try scratchWithBundle(["a": "one", "b": "two"])
    let path = scratch.directory.bundle + "/control-plane/"
    let refusal = refusal(scratch) { file in
      guard file == "b" else { return }
      switch change {
      case .content:
        let handle = try #require(FileHandle(forWritingAtPath: path + "a"))
        try handle.write(contentsOf: Data("ONE and more".utf8))
        try scratch.write("", "bundle/control-plane/c")
      case .growth: try scratch.write("", "bundle/control-plane/d/e")
      case .replacement:
        try FileManager.default.removeItem(atPath: path + "b")
        try scratch.link("bundle/control-plane/b", to: path + "a")
      case .another: try scratch.write("", "bundle/control-plane/aa")
      case .gone: try FileManager.default.removeItem(atPath: path + "b")
      }
    }
    #expect(refusal != nil)
  }

  @Test(
    "A received path that leads out of the directory, or is invalid, is refused",
    arguments: [
      "../a", "a/../../b", "/etc/passwd", "", "a//b", "./a", "a/.", "a\0b", "a\nb",
      "1/2/3/4/5/6/7/8/9", String(repeating: "x", count: 513),
    ])
  func traversal(_ path: String) {
    #expect(throws: Failure.self) { try JoinBundle([BundleFile(path: path, content: "")]) }
  }

  @Test("Received files have the same limits as sent ones, and must not overlap")
  func tooMuch() {
    let big = Data(count: JoinBundle.maximumSize + 1).base64EncodedString()
    #expect(throws: Failure.self) { try JoinBundle([BundleFile(path: "a", content: big)]) }
    #expect(throws: Failure.self) {
      try JoinBundle((0...JoinBundle.maximumFiles).map { BundleFile(path: "\($0)", content: "") })
    }
    for files in [["a", "a"], ["a", "a/b"]] {
      #expect(throws: Failure.self) {
        try JoinBundle(files.map { BundleFile(path: $0, content: "") })
      }
    }
    #expect(throws: Failure.self) { try JoinBundle([BundleFile(path: "a", content: "?")]) }
  }
}
