// The entry point with which tools/lint runs TidyTests before anything else is built.

import Testing

@main struct Tidy {
  static func main() async { await Testing.__swiftPMEntryPoint() as Never }
}
