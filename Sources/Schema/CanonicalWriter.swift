// A fast encoder for what each event sends: appends, their responses and answers, and for
// invitations also the request and the envelope. It writes the same bytes as the generated code,
// which writes everything else.

import Membership
import Raft

extension Envelope {
  /// The bytes of an invitation; nil for other events.
  var canonicalBytes: [UInt8]? {
    guard case .tokenIssued(let token) = event else { return nil }
    var out = PackedWriter(capacity: 256)
    out.field(1, varint: UInt64(bitPattern: time.milliseconds))
    out.field(2, fixed: command.high)
    out.field(3, fixed: command.low)
    out.field(4, fixed: fingerprint)
    out.field(5, text: actor)
    out.field(6, text: reason)
    out.message(20) { $0.fields(of: token) }
    return out.finish()
  }
}

extension Command {
  /// The bytes of an invitation; nil for other commands.
  var canonicalBytes: [UInt8]? {
    guard case .issueToken(let token) = self else { return nil }
    var out = PackedWriter(capacity: 256)
    out.message(1) { $0.fields(of: token) }
    return out.finish()
  }
}

extension Frame {
  /// The bytes of a frequent kind of frame; nil for others.
  var canonicalBytes: [UInt8]? {
    switch self {
    case .raft(let message): return message.canonicalFrame
    case .forward(let id, let request):
      guard case .issueToken(let token) = request.command else { return nil }
      var out = PackedWriter(capacity: 256)
      out.message(3) { out in
        out.field(1, varint: id)
        out.message(2) { out in
          out.field(1, fixed: request.id.high)
          out.field(2, fixed: request.id.low)
          out.field(3, text: request.actor)
          out.field(4, text: request.reason)
          out.message(5) { $0.message(1) { $0.fields(of: token) } }
          out.field(6, fixed: request.origin?.rawValue ?? 0)
        }
      }
      return out.finish()
    case .answer(let id, .committed(let first, let last)):
      var out = PackedWriter(capacity: 48)
      out.message(4) { out in
        out.field(1, varint: id)
        out.message(2) { out in
          out.field(1, varint: first)
          out.field(2, varint: last)
        }
      }
      return out.finish()
    default: return nil
    }
  }
}

extension Message {
  fileprivate var canonicalFrame: [UInt8]? {
    switch body {
    case .append(let append)
    where append.entries.allSatisfy({ $0.kind == .normal && $0.change == nil }):
      let size = append.entries.reduce(128) { $0 + $1.payload.count + 24 }
      return frame(body: 4, capacity: size) { out in
        out.field(1, varint: append.previousIndex)
        out.field(2, varint: append.previousTerm)
        out.field(3, varint: append.commit)
        for entry in append.entries {
          out.message(4) { out in
            out.field(1, varint: entry.index)
            out.field(2, varint: entry.term)
            out.field(5, bytes: entry.payload)
          }
        }
      }
    case .appendResponse(let response):
      return frame(body: 5, capacity: 64) { out in
        out.field(1, varint: response.index)
        out.field(2, varint: response.rejected ? 1 : 0)
        out.field(3, varint: response.hint)
        out.field(4, varint: response.hintTerm)
      }
    default: return nil
    }
  }

  private func frame(body: Int, capacity: Int, _ fields: (inout PackedWriter) -> Void) -> [UInt8] {
    var out = PackedWriter(capacity: capacity)
    out.message(2) { out in
      out.field(1, fixed: from)
      out.field(2, fixed: to)
      out.field(3, varint: term)
      out.message(body, fields)
      out.field(16, varint: abstains ? 1 : 0)
      out.field(17, varint: UInt64(standing))
    }
    return out.finish()
  }
}

// Protobuf's fields. As in the generated code, 0 and empty values are left out.
extension PackedWriter {
  fileprivate mutating func field(_ number: Int, varint value: UInt64) {
    guard value != 0 else { return }
    put(number << 3)
    put(value)
  }

  fileprivate mutating func field(_ number: Int, fixed value: UInt64) {
    guard value != 0 else { return }
    put(number << 3 | 1)
    putFixed(value)
  }

  fileprivate mutating func field(_ number: Int, text: String) {
    guard !text.isEmpty else { return }
    put(number << 3 | 2)
    put(text)
  }

  fileprivate mutating func field(_ number: Int, bytes: [UInt8]) {
    guard !bytes.isEmpty else { return }
    put(number << 3 | 2)
    put(bytes.count)
    put(raw: bytes[...])
  }

  fileprivate mutating func message(_ number: Int, _ fields: (inout PackedWriter) -> Void) {
    put(number << 3 | 2)
    putWithLength(fields)
  }

  fileprivate mutating func fields(of token: TokenIssued) {
    field(1, varint: token.id.rawValue)
    for secret in token.secrets {
      message(2) { out in
        out.message(1) { $0.put(secret.hash) }
        guard !secret.roles.isEmpty else { return }
        out.message(2) { out in for role in secret.roles { out.put(UInt64(role.rawValue)) } }
      }
    }
    field(3, varint: UInt64(token.uses))
    if let expires = token.expires {
      // An optional field is written even if it is 0.
      put(4 << 3)
      put(UInt64(bitPattern: expires.milliseconds))
    }
  }
}
