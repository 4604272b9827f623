// Small JSON files in which a node remembers its own work.

import Membership
package import Platform

extension DataDirectory {
  /// Returns the content of a JSON file that muster can begin anew; nil if there is no such file.
  /// - Parameter loss: what the operator loses without the file, as a sentence without its period.
  /// - Throws: if the file is unreadable or damaged, with the command that gives it up.
  package func record<Record: Decodable>(_ type: Record.Type, in file: String, loss: String)
    throws(Failure) -> Record?
  {
    let name = shellQuoted(file)
    let aside = shellQuoted(file + ".damaged")
    let advice = "Without that file, \(loss). To give it up: mv \(name) \(aside)"
    let bytes: [UInt8]?
    do { bytes = try read(file) } catch { throw Failure("\(error). \(advice)") }
    guard let bytes else { return nil }
    do { return try JSON.decode(type, bytes) } catch {
      throw Failure("\(file) is damaged. \(advice)")
    }
  }
}
