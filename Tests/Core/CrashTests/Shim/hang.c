// Preloaded into a program to make its syncs hang.
//
// HANG_WHILE  no fdatasync returns while this file exists
#define _GNU_SOURCE
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

int fdatasync(int descriptor) {
  const char *path = getenv("HANG_WHILE");
  while (path && access(path, F_OK) == 0) usleep(100000);
  return syscall(SYS_fdatasync, descriptor);
}
