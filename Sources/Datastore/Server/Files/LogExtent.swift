import Glibc

/// How far the files of the request log reach.
///
/// The log has no end mark, so one that lost its end would look like a shorter one. An empty file
/// beside it therefore has the name `extent-LAST-SIZE`: all files up to that number had that size.
struct LogExtent {
  var lastFile: UInt64
  var fileSize: Int

  private var name: String { "extent-\(lastFile)-\(fileSize)" }

  /// Records this in place of the earlier one. If that fails, the earlier one still holds.
  func store(in directory: String) {
    let path = "\(directory)/\(name)"
    // If the directory cannot be listed, the extent is created as if it were the first.
    if let earlier = try? LogExtent(in: directory) {
      if earlier.name != name { rename("\(directory)/\(earlier.name)", path) }
    } else {
      let descriptor = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0o600)
      if descriptor >= 0 { close(descriptor) }
    }
  }
}

extension LogExtent {
  /// Reads the extent; nil if none is recorded, as by 0.2.0.
  init?(in directory: String) throws {
    let words = try RecordDirectories.names(in: directory).first { $0.hasPrefix("extent-") }?
      .split(separator: "-")
    guard let words, words.count == 3, let last = UInt64(words[1]), let size = Int(words[2]) else {
      return nil
    }
    self.init(lastFile: last, fileSize: size)
  }
}
