import Fakes
import Foundation

@testable import Kubernetes

extension ProgramStore {
  /// Waits until the lock is free. A child that another test starts has a copy of its descriptor
  /// until it calls `exec`, so the lock can outlast the call that took it.
  func waitUntilUnlocked() async throws {
    try await eventually {
      guard let descriptor = try? lock() else { return false }
      defer { close(descriptor) }
      return flock(descriptor, LOCK_UN) == 0
    }
  }
}
