import Platform

extension Encodable {
  /// Returns the value as `-o yaml` or `-o json` prints it.
  package func rendered(yaml: Bool) throws -> String {
    yaml
      ? try YAMLEncoder().encode(self)
      : String(decoding: try JSON.encode(self, pretty: true), as: UTF8.self) + "\n"
  }
}
