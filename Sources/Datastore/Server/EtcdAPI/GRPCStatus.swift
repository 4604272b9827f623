// How a call ends. Clients compare the texts, so they are etcd's.

import Datastore

/// The end of a call: gRPC's code and a text.
package struct GRPCStatus: Error, Hashable, Sendable {
  package var code: Int
  package var message: String

  package init(_ code: Int, _ message: String) {
    self.code = code
    self.message = message
  }

  package static let ok = GRPCStatus(0, "")

  static let emptyKey = GRPCStatus(3, "etcdserver: key is not provided")
  static let keyNotFound = GRPCStatus(3, "etcdserver: key not found")
  static let valueProvided = GRPCStatus(3, "etcdserver: value is provided")
  static let leaseProvided = GRPCStatus(3, "etcdserver: lease is provided")
  static let tooManyOperations = GRPCStatus(3, "etcdserver: too many operations in txn request")
  static let duplicateKey = GRPCStatus(3, "etcdserver: duplicate key given in txn request")
  static let requestTooLarge = GRPCStatus(3, "etcdserver: request is too large")
  static let leaseNotFound = GRPCStatus(5, "etcdserver: requested lease not found")
  static let tooManyRequests = GRPCStatus(8, "etcdserver: too many requests")
  static let noSpace = GRPCStatus(8, "etcdserver: mvcc: database space exceeded")
  /// Not "unavailable", which clients repeat on this node until their own time is up.
  static let behindOnFullDisk = GRPCStatus(
    8, "muster: the disk of this node is full, and it is behind the others. Make room there")
  static let leaseExists = GRPCStatus(9, "etcdserver: lease already exists")
  package static let compacted = GRPCStatus(
    11, "etcdserver: mvcc: required revision has been compacted")
  static let futureRevision = GRPCStatus(
    11, "etcdserver: mvcc: required revision is a future revision")
  /// The store refuses clients until a copy is complete.
  package static let loading = GRPCStatus(
    14, "muster: the datastore waits for a copy of all objects. See: muster datastore status")
  package static let hasKeys = GRPCStatus(9, "muster: the datastore has keys")
  package static let wrongPart = GRPCStatus(
    9, "muster: another copy was begun, or a part of this one is missing")
  static let leaseTooLong = GRPCStatus(11, "etcdserver: too large lease TTL")
  package static let noLeader = GRPCStatus(14, "etcdserver: no leader")
  package static let timedOut = GRPCStatus(14, "etcdserver: request timed out")
  package static let stopped = GRPCStatus(14, "etcdserver: server stopped")

  /// gRPC's clients take no larger message.
  static func answerExceedsLimit(_ size: Int) -> GRPCStatus {
    GRPCStatus(
      8,
      "muster: the answer has \(size >> 20) MiB, and the limit is 2048. Ask for pages with a "
        + "limit, or for keys only")
  }
  static let resultTooLarge = GRPCStatus(
    8,
    "muster: the request was carried out, but the objects in its answer exceed "
      + "\(Store.maxResultBytes >> 20) MiB. Read them with a range of their own")

  init(_ refusal: StoreRefusal) {
    self =
      switch refusal {
      case .compacted: .compacted
      case .futureRevision: .futureRevision
      case .keyNotFound: .keyNotFound
      case .leaseNotFound: .leaseNotFound
      case .leaseExists: .leaseExists
      case .loading: .loading
      case .hasKeys: .hasKeys
      case .wrongPart: .wrongPart
      case .resultTooLarge: .resultTooLarge
      }
  }

  /// The text as HTTP/2 carries it: with other characters than printable ones escaped.
  var escapedMessage: String {
    var out = ""
    for byte in message.utf8 {
      if (0x20...0x7e).contains(byte), byte != UInt8(ascii: "%") {
        out.unicodeScalars.append(Unicode.Scalar(byte))
      } else {
        let digits = String(byte, radix: 16, uppercase: true)
        out += (byte < 16 ? "%0" : "%") + digits
      }
    }
    return out
  }

  /// Reads the end of a call as a server sends it.
  /// - Parameter escaped: the text with escaped characters.
  init(_ code: Int, escaped: String) {
    var bytes: [UInt8] = []
    var rest = Array(escaped.utf8)[...]
    while let byte = rest.popFirst() {
      if byte == UInt8(ascii: "%"), rest.count >= 2,
        let escapedByte = UInt8(String(decoding: rest.prefix(2), as: UTF8.self), radix: 16)
      {
        bytes.append(escapedByte)
        rest.removeFirst(2)
      } else {
        bytes.append(byte)
      }
    }
    self.init(code, String(decoding: bytes, as: UTF8.self))
  }
}
