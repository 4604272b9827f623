/// Reads the kernel's account of the time that tasks wait for a processor.
package enum ProcessorPressure {
  /// Returns whether tasks have waited for three quarters of the last minute.
  /// - Parameter text: the content of `/proc/pressure/cpu`.
  package static func isStarved(_ text: String) -> Bool {
    let field = text.split(whereSeparator: \.isWhitespace).first { $0.hasPrefix("avg60=") }
    return field.flatMap { Double($0.dropFirst("avg60=".count)) }.map { $0 >= 75 } ?? false
  }
}
