// swift-tools-version:6.2
// A tiny program that needs the same compilers and libraries as muster. tools/package builds and
// packages it first.
import PackageDescription

let package = Package(
  name: "stand-in",
  targets: [
    .target(name: "Libraries", linkerSettings: ["lmdb", "yaml", "z"].map { .linkedLibrary($0) }),
    .executableTarget(name: "muster", dependencies: ["Libraries"]),
  ],
  cxxLanguageStandard: .cxx17
)
