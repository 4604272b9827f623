import Glibc
import Projections
import TestSupport
import Testing

@testable import NodeKit

@Suite("The fence hook") struct FenceHookTests {
  @Test(
    "is said to be ready only if it can start",
    arguments: [
      ("#!/bin/sh\n", 0o700, nil), ("#! /bin/sh -e\n", 0o755, nil),
      ("#!/bin/sh\n", 0o600, "not executable"), ("#!/bin/sh\n", 0o777, "written by others"),
      ("exit 0\n", 0o700, "first line"), ("", 0o700, "first line"),
      ("#!/bin/sh\r\n", 0o700, "no program"), ("#!/no/shell\n", 0o700, "no program"),
    ] as [(String, mode_t, String?)])
  func state(text: String, mode: mode_t, problem: String?) throws {
    let scratch = try ScratchDirectory()
    #expect(FenceHook.state(in: scratch.directory, of: "n1").state == .missing)
    try scratch.write(text, "fence")
    try #require(chmod(try #require(FenceHook(scratch.directory)).path, mode) == 0)
    let found = FenceHook.state(in: scratch.directory, of: "n1")
    #expect(found.state == (problem == nil ? .ready : .unusable))
    if let problem { #expect(found.problem?.contains(problem) == true) }
  }
}
