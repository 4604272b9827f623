// Restarts the agent if its machine gets another address, as with a new DHCP lease. All its sockets
// listen on the old address, so the process starts itself again and finds the new one.

import FoundationEssentials
import Glibc
import Logging
import Membership
import NodeOptions
import Platform
import Synchronization

extension Settings {
  /// Returns the address that a restart would use; nil if the current one is still there or an
  /// operator chose it.
  func replacementAddress(among machineAddresses: [MachineAddress]) -> Host? {
    if case .name = address { return nil }
    guard isAddressChosen != true, !address.isLoopback,
      !machineAddresses.contains(where: { $0.host == address }),
      let best = MachineAddress.best(of: machineAddresses), !best.isVirtual
    else { return nil }
    return best.host
  }
}

extension Daemon {
  /// Ends the agent for a restart once the machine has had another address for a few seconds.
  func endOnceMoved() async {
    var candidate: Host?
    while !Task.isCancelled {
      try? await Task.sleep(for: .seconds(4))
      let newAddress = settings.replacementAddress(among: ThisMachine.addresses())
      if let newAddress, newAddress == candidate, !Task.isCancelled {
        logger.notice("this machine's address changed from \(settings.address) to \(newAddress)")
        state.withLock { $0.hasMoved = true }
        return end.finish(.success(()))
      }
      candidate = newAddress
    }
  }
}

/// Replaces this process with a new run of the program, with the same arguments and the same
/// process id, which the service manager knows.
/// - Returns: the reason if that fails.
func restartProcess() -> Failure {
  // The new program inherits the limit and signal settings that this one changed.
  if var limit = OpenFiles.inherited {
    setrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit)
  }
  // SwiftNIO's sockets would stay open otherwise. What the agent inherited does stay open: its
  // parent may hold a lock with it, or take its closing for the agent's end.
  for descriptor in OpenFiles.descriptors() {
    if OpenFiles.inheritedDescriptors.contains(descriptor) { continue }
    _ = fcntl(descriptor, F_SETFD, FD_CLOEXEC)
  }
  for number in [SIGTERM, SIGINT] { signal(number, SIG_DFL) }
  var emptySet = sigset_t()
  sigemptyset(&emptySet)
  pthread_sigmask(SIG_SETMASK, &emptySet, nil)
  execv("/proc/self/exe", CommandLine.unsafeArgv)
  return .system("start again", CommandLine.arguments[0])
}
