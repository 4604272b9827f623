package import Membership
import Platform
package import YAML

extension Failure {
  /// Creates a failure for an unusable file, with the line of the error.
  package init(_ file: String, _ error: TextError, _ exitCode: ExitStatus = .damaged) {
    self.init("\(file)\(error)", exitCode)
  }
}
