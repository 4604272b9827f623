// Encodings are frozen: they must equal the golden files.

import Basics
import Foundation
import Membership
import Replication
import Testing

@Suite struct GoldenTests {
  @Test("Encoded bytes are the same as in the golden files", arguments: Golden.all)
  func bytesAreFrozen(_ golden: Golden) throws {
    #expect(hex(golden.bytes) == hex(try golden.recorded()))
  }

  @Test("Golden events decode to their original values")
  func eventsReadBack() throws {
    for (name, event) in Samples.events {
      let golden = try #require(Golden.all.first { $0.path == "events/\(name)" })
      #expect(try Envelope(decoding: golden.recorded()) == Samples.envelope(event), "\(name)")
    }
  }

  @Test("Golden requests and frames decode to their original values")
  func restReadsBack() throws {
    for (name, request) in Samples.requests {
      let golden = try #require(Golden.all.first { $0.path == "requests/\(name)" })
      #expect(try Request(decoding: golden.recorded()) == request, "\(name)")
    }
    for (name, frame) in Samples.frames {
      let golden = try #require(Golden.all.first { $0.path == "frames/\(name)" })
      #expect(try Frame(decoding: golden.recorded()) == frame, "\(name)")
    }
    let golden = try #require(Golden.all.first { $0.path == "frames/hello" })
    #expect(try Hello(decoding: golden.recorded()) == Samples.hello)
  }

  @Test("Every golden file belongs to a sample")
  func noFileIsLeftOver() throws {
    for golden in Golden.all { _ = try golden.recorded() }
    for directory in ["events", "requests", "frames"] {
      let url = Golden.root.appending(path: "Fixtures/\(directory)")
      let files = try FileManager.default.contentsOfDirectory(atPath: url.path)
      for file in files where file.hasSuffix(".hex") {
        let path = "\(directory)/\(file.dropLast(4))"
        #expect(Golden.all.contains { $0.path == path }, "\(path) has no sample")
      }
    }
  }

  @Test(
    "protoc decodes the golden bytes to the text beside them, and encodes the text to these bytes",
    .enabled(if: Protoc.isInstalled, "protoc is not installed (apt install protobuf-compiler)"),
    arguments: Golden.all)
  func protocAgrees(_ golden: Golden) throws {
    let recorded = try golden.recorded()
    let text = try Protoc.run("decode", golden.message, input: recorded)
    #expect(String(decoding: text, as: UTF8.self) == (try golden.recordedText()))
    #expect(hex(try Protoc.run("encode", golden.message, input: text)) == hex(recorded))
  }

  @Test("events.proto has the catalogue's name and number for every kind of event")
  func catalogueIsReserved() throws {
    let proto = try String(
      contentsOf: Golden.protos.appending(path: "events.proto"), encoding: .utf8)
    for type in EventType.allCases {
      let field = type.name.replacing(".", with: "_").replacing("-", with: "_")
      let declaration = " \(field) = \(16 + type.rawValue);"
      #expect(proto.contains(declaration), "events.proto: no\(declaration)")
    }
  }

  @Test("Every kind of event that this version writes has a sample; the others are unknown")
  func everyKindIsSampledOrUnknown() throws {
    let sampled = Set(Samples.events.map(\.event.type))
    for type in EventType.allCases {
      let field = Proto().message(16 + type.rawValue, Proto()).bytes
      let outcome = Result { () throws(MalformedData) in try Envelope(decoding: field) }
      #expect(
        (outcome == .failure(.unknownEvent(type.rawValue))) != sampled.contains(type),
        "Samples.swift: \(type.name) has a case and no sample, or a sample and no case")
    }
    for (name, event) in Samples.events {
      #expect(name == event.type.name || name.hasPrefix(event.type.name + "_"))
    }
  }

  @Test("Every command has a sample")
  func everyCommandIsSampled() throws {
    let proto = try String(
      contentsOf: Golden.protos.appending(path: "requests.proto"), encoding: .utf8)
    let commands = try #require(proto.components(separatedBy: "oneof command {").last)
      .matches(of: /(\w+) = \d+;/).map { String($0.1).replacing("_", with: "-") }
    #expect(!commands.isEmpty)
    for name in commands {
      #expect(Samples.requests.contains { $0.name == name }, "Samples.swift: no request \(name)")
    }
  }

  @Test("A fingerprint is the FNV-1a hash of the command's bytes and never changes")
  func fingerprintsAreFrozen() {
    // Computed independently from the bytes 42 00 and 22 09 09 efcdab8967452311.
    #expect(Command.settle.fingerprint == 0x0912_d407_b5aa_007f)
    #expect(Command.leave(Samples.n2).fingerprint == 0x813a_311e_c005_2167)
  }

  @Test("A fingerprint depends on the command alone, and different commands have different ones")
  func fingerprintsDiffer() {
    let all = Set(Samples.requests.map(\.request.command.fingerprint))
    #expect(all.count == Samples.requests.count)
  }

  @Test("The bytes that an introduction's signature covers never change")
  func statementIsFrozen() {
    #expect(
      hex(Samples.hello.introductions[0].statement)
        == hex("muster introduction 1\0".utf8) + "00c0ffee00000001" + "0000000000000000"
        + "1123456789abcdef" + "0000000000000011" + Samples.digest(0x20).description)
  }
}
