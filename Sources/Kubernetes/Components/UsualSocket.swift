import FoundationEssentials
import Glibc
import Platform

/// A link to muster's containerd where others have their socket. From Kubernetes 1.37 on, the
/// kubelet asks only there for the names in the metrics of containers.
struct UsualSocket {
  /// The first release whose kubelet needs it.
  static let firstMinor = 37

  var path = ComponentPlan.defaultRuntime

  /// Whether the machine has a program that would take the link for its own containerd.
  static var isSpokenFor: Bool {
    ["containerd", "dockerd"].contains { LocalMachine.find($0) != nil }
  }

  /// Makes the link, unless something is there.
  func link() throws {
    guard FileStatus(path) == nil else { return }
    let directory = FileSystem.parent(of: path)
    guard mkdir(directory, 0o711) == 0 || errno == EEXIST else {
      throw Failure.system("make", directory)
    }
    guard symlink(OwnRuntime.socket, path) == 0 else { throw Failure.system("make", path) }
  }

  /// Removes the link, and nothing else.
  func remove() {
    // This fails if the path is missing or no link, and then nothing is removed.
    let target = try? FileManager.default.destinationOfSymbolicLink(atPath: path)
    if target == OwnRuntime.socket { unlink(path) }
  }
}
