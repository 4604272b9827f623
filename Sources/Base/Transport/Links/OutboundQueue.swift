/// The bounded queue of frames for one peer, shared by senders and the event loop.
///
/// A frame counts from its acceptance until the kernel has its bytes, so the limits cover
/// everything that this process holds for a peer, encoded or not.
///
/// Frames of group 0 overtake those of other groups, which carry bulk data, and those may fill only
/// half of the queue. Frames of one group keep their order.
struct OutboundQueue {
  private let limits: LinkLimits
  private var urgent: [LinkFrame] = []
  private var bulk: [LinkFrame] = []
  /// Bytes and frames accepted and not yet written to the socket.
  private var bytes = 0
  private var frames = 0
  /// Whether a flush is already scheduled on the event loop.
  private var flushIsScheduled = false
  private var droppedSinceReport = 0

  init(limits: LinkLimits) { self.limits = limits }

  /// Queues the frames that fit and drops the others; returns whether the caller must flush.
  mutating func enqueue(_ new: [LinkFrame]) -> Bool {
    for frame in new {
      let size = frame.payload.count
      let share = frame.group == 0 ? 1 : 2
      let fits =
        (1...limits.frameBytes).contains(size) && frame.group < FrameDecoder.greetingGroup
        && frames < limits.queueFrames / share && bytes + size <= limits.queueBytes / share
      guard fits else {
        droppedSinceReport += 1
        continue
      }
      if frame.group == 0 { urgent.append(frame) } else { bulk.append(frame) }
      bytes += size
      frames += 1
    }
    defer { flushIsScheduled = true }
    return !flushIsScheduled
  }

  /// Removes and returns the next frames, up to about `limit` payload bytes.
  mutating func take(upTo limit: Int) -> [LinkFrame] {
    flushIsScheduled = false
    let first = Self.take(from: &urgent, upTo: limit)
    let size = first.reduce(0) { $0 + $1.payload.count }
    return first + Self.take(from: &bulk, upTo: limit - size)
  }

  private static func take(from waiting: inout [LinkFrame], upTo limit: Int) -> [LinkFrame] {
    var count = 0
    var size = 0
    while count < waiting.count, size < limit {
      size += waiting[count].payload.count
      count += 1
    }
    if count == waiting.count {
      defer { waiting = [] }
      return waiting
    }
    defer { waiting.removeFirst(count) }
    return Array(waiting[..<count])
  }

  /// Returns the number of frames dropped since the last call.
  mutating func takeDropped() -> Int {
    defer { droppedSinceReport = 0 }
    return droppedSinceReport
  }

  /// Frees the room of frames that were written to the socket.
  mutating func written(bytes: Int, frames: Int) {
    self.bytes -= bytes
    self.frames -= frames
  }
}
