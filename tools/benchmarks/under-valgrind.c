// Preloaded into an agent, so that it runs under valgrind.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <spawn.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

// /proc/self/exe is valgrind itself.
int posix_spawnp(pid_t *child, const char *path, const posix_spawn_file_actions_t *actions,
                 const posix_spawnattr_t *attributes, char *const arguments[],
                 char *const environment[]) {
  __typeof__(posix_spawnp) *real = dlsym(RTLD_NEXT, "posix_spawnp");
  if (strcmp(path, "/proc/self/exe") == 0) path = getenv("REAL_PROGRAM");
  return real(child, path, actions, attributes, arguments, environment);
}

// valgrind has little address space. After ENOMEM, the agent asks for a smaller map.
void *mmap(void *address, size_t size, int protection, int flags, int file, off_t offset) {
  if (size > 8UL << 30) {
    errno = ENOMEM;
    return (void *)-1;
  }
  return (void *)syscall(SYS_mmap, address, size, protection, flags, file, offset);
}
