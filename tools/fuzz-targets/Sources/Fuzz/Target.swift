// Passes each input to the decoder that FUZZ_TARGET names.
//
// No input may end the process, and a value that was read must be the same after encoding and decoding it
// again. libFuzzer reports both as a crash, and keeps the input.

import Datastore
import Files
import Glibc
import AgentAPI
import Membership
import Raft
import Replication
import Schema
import YAML

enum Target: String, CaseIterable {
  case frame, hello, introduction, request, envelope, message, recollections
  case join = "join-string"
  case store = "etcd-requests"
  case datastoreFrame = "datastore-frame"
  case yaml, export, backup
  /// Must crash, to show that a crash is found.
  case planted

  static let chosen: Target = {
    guard let name = getenv("FUZZ_TARGET").map({ String(cString: $0) }),
      let target = Target(rawValue: name)
    else {
      print("FUZZ_TARGET must be one of: \(allCases.map(\.rawValue).joined(separator: " "))")
      exit(2)
    }
    return target
  }()

  func take(_ bytes: [UInt8]) {
    switch self {
    case .frame: again(bytes, { try Frame(decoding: $0) }, { $0.encoded() })
    case .hello: again(bytes, { try Hello(decoding: $0) }, { $0.encoded() })
    case .introduction: again(bytes, { try Introduction(decoding: $0) }, { $0.encoded() })
    case .request: again(bytes, { try Request(decoding: $0) }, { $0.encoded() })
    case .envelope: again(bytes, { try Envelope(decoding: $0) }, { $0.encoded() })
    case .message: again(bytes, { try Message(decoding: $0) }, { $0.encoded() })
    case .recollections:
      again(bytes, { try PeerRecord.decode($0) }, { PeerRecord.encode($0) })
    case .join: _ = try? JoinString(parsing: String(decoding: bytes, as: UTF8.self))
    case .store: apply(bytes[...])
    case .datastoreFrame:
      again(bytes, { try DatastoreFrame(decoding: $0) }, { $0.encoded() })
    case .yaml: _ = try? YAMLDocument(bytes)
    case .export: FileTargets.export(bytes)
    case .backup: FileTargets.backup(bytes)
    case .planted: plant(bytes)
    }
  }

  /// Applies requests to a store, as a node does with its log. Each is a byte for its kind, a byte
  /// for its length, and its message.
  private func apply(_ bytes: ArraySlice<UInt8>) {
    var rest = bytes
    do {
      var store = try Store()
      while let kind = rest.popFirst(), let length = rest.popFirst() {
        let message = rest.prefix(Int(length))
        rest = rest.dropFirst(message.count)
        guard let kind = RequestKind(rawValue: kind % 8 + 1),
          let request = try? StoreRequest(kind, message)
        else { continue }
        _ = try store.apply(request)
      }
    } catch {
      preconditionFailure("a request ends the datastore: \(error)")
    }
  }

  /// Compares byte by byte in instrumented code, so that the fuzzer sees its progress.
  private func plant(_ bytes: [UInt8]) {
    guard bytes.count >= 4 else { return }
    if bytes[0] == 0x46, bytes[1] == 0x55, bytes[2] == 0x5a, bytes[3] == 0x5a {
      preconditionFailure("planted")
    }
  }

  private func again<Value: Equatable>(
    _ bytes: [UInt8], _ decode: ([UInt8]) throws -> Value, _ encode: (Value) -> [UInt8]
  ) {
    guard let value = try? decode(bytes) else { return }
    guard let second = try? decode(encode(value)) else {
      preconditionFailure("\(rawValue): what was read cannot be read again: \(value)")
    }
    precondition(second == value, "\(rawValue): read again it differs: \(value) and \(second)")
  }
}

@_cdecl("LLVMFuzzerTestOneInput")
public func testOneInput(_ start: UnsafePointer<UInt8>?, _ size: Int) -> Int32 {
  Target.chosen.take(Array(UnsafeBufferPointer(start: start, count: size)))
  return 0
}
