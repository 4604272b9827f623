import NIOCore

/// A decoder for frames: payload length (4 bytes, big-endian, 1...limit), group (1 byte), payload.
///
/// The buffer grows only as bytes arrive, whatever a length field claims, and keeps at most one
/// incomplete frame between reads.
struct FrameDecoder {
  enum FrameError: Error, Equatable {
    case empty
    case tooLarge(Int)
  }

  static let headerBytes = 5
  /// The group of a greeting, the first frame each way.
  static let greetingGroup: UInt8 = 254
  /// The group of a refusal, the answer to a greeting that is not admitted.
  static let refusalGroup: UInt8 = 255

  /// The largest payload accepted, in bytes.
  var limit: Int
  private var buffer = ByteBuffer()

  init(limit: Int) { self.limit = limit }

  mutating func append(_ bytes: ByteBuffer) {
    if buffer.readableBytes == 0 {
      buffer = bytes
    } else {
      var bytes = bytes
      buffer.discardReadBytes()
      buffer.writeBuffer(&bytes)
    }
  }

  /// Returns the next complete frame, or nil if more bytes are needed.
  mutating func next() throws(FrameError) -> LinkFrame? {
    let start = buffer.readerIndex
    guard let length = buffer.getInteger(at: start, as: UInt32.self),
      let group = buffer.getInteger(at: start + 4, as: UInt8.self)
    else { return nil }
    guard length > 0 else { throw .empty }
    let count = Int(length)
    guard count <= limit else { throw .tooLarge(count) }
    guard buffer.readableBytes >= Self.headerBytes + count else { return nil }
    buffer.moveReaderIndex(forwardBy: Self.headerBytes)
    guard let payload = buffer.readBytes(length: count) else { return nil }
    // TLS reuses its buffer for the next read, and copies it if it is still held here.
    if buffer.readableBytes == 0 { buffer = ByteBuffer() }
    return LinkFrame(group: group, payload: payload)
  }

  static func encode(_ frame: LinkFrame, into buffer: inout ByteBuffer) {
    buffer.writeInteger(UInt32(frame.payload.count))
    buffer.writeInteger(frame.group)
    buffer.writeBytes(frame.payload)
  }
}
