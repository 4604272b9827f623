// The first process of every pod. It holds the pod's namespaces, and ends when it is told to.
#include <signal.h>

int main(void) {
  // The kernel then reaps the processes whose parents have ended.
  signal(SIGCHLD, SIG_IGN);
  sigset_t ends;
  sigemptyset(&ends);
  sigaddset(&ends, SIGINT);
  sigaddset(&ends, SIGTERM);
  sigprocmask(SIG_BLOCK, &ends, 0);
  int received;
  return sigwait(&ends, &received);
}
