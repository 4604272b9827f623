import Glibc
import Platform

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
