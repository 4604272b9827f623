// Prepares the one process in which `swift test` runs the tests of all targets.
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>

// Swift Testing starts all tests at once. Those that compute would then occupy every thread for
// minutes, and use up the time limits of those that wait. A package has no setting for this.
__attribute__((constructor)) static void run_few_tests_at_a_time(void) {
  if (setenv("SWT_EXPERIMENTAL_MAXIMUM_PARALLELIZATION_WIDTH", "2", 0) != 0) perror("setenv");
}

// An ordinary user often begins with 1,024, and the proxy's tests open more.
__attribute__((constructor)) static void allow_more_open_files(void) {
  const rlim_t wanted = 16384;
  struct rlimit limit;
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0) {
    perror("getrlimit");
  } else if (limit.rlim_cur < wanted) {
    limit.rlim_cur = limit.rlim_max < wanted ? limit.rlim_max : wanted;
    if (setrlimit(RLIMIT_NOFILE, &limit) != 0) perror("setrlimit");
  }
}
