#define _GNU_SOURCE
#include "CLinux.h"

#include <errno.h>
#include <fcntl.h>
#include <net/if.h>
#include <netinet/in.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

int clinux_accept(int listener) {
  return accept4(listener, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
}

struct socket_order {
  int space, domain, type, protocol, descriptor, error;
};

static void *open_socket(void *argument) {
  struct socket_order *order = argument;
  if (setns(order->space, CLONE_NEWNET) == 0) {
    order->descriptor = socket(order->domain, order->type, order->protocol);
  }
  order->error = errno;
  return NULL;
}

int clinux_socket_in(const char *path, int domain, int type, int protocol) {
  int space = open(path, O_RDONLY | O_CLOEXEC);
  if (space < 0) return -1;
  struct socket_order order = {space, domain, type, protocol, -1, 0};
  // A thread of its own enters the namespace and ends there, so none has to find its way back.
  pthread_t thread;
  int code = pthread_create(&thread, NULL, open_socket, &order);
  if (code == 0) pthread_join(thread, NULL);
  close(space);
  errno = code != 0 ? code : order.error;
  return order.descriptor;
}

int clinux_isolate(uint16_t port) {
  if (unshare(CLONE_NEWNET) != 0) return -1;
  int descriptor = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (descriptor < 0) return -1;
  struct ifreq device = {.ifr_name = "lo", .ifr_flags = IFF_UP | IFF_LOOPBACK};
  struct sockaddr_in address = {
      .sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
  if (ioctl(descriptor, SIOCSIFFLAGS, &device) == 0 &&
      bind(descriptor, (struct sockaddr *)&address, sizeof address) == 0) {
    return descriptor;
  }
  int code = errno;
  close(descriptor);
  errno = code;
  return -1;
}

static int copy_status(int result, const struct stat *info, struct clinux_file *out) {
  if (result != 0) return result;
  out->device = info->st_dev;
  out->inode = info->st_ino;
  out->size = info->st_size;
  out->seconds = info->st_mtim.tv_sec;
  out->nanoseconds = info->st_mtim.tv_nsec;
  out->mode = info->st_mode;
  out->owner = info->st_uid;
  return 0;
}

int clinux_stat_path(const char *path, int follows, struct clinux_file *out) {
  struct stat info;
  return copy_status(follows ? stat(path, &info) : lstat(path, &info), &info, out);
}

int clinux_stat_descriptor(int descriptor, struct clinux_file *out) {
  struct stat info;
  return copy_status(fstat(descriptor, &info), &info, out);
}

int clinux_pipe(int ends[2], int size) {
  if (pipe2(ends, O_NONBLOCK | O_CLOEXEC) != 0) return -1;
  // A smaller pipe works too.
  (void)fcntl(ends[1], F_SETPIPE_SZ, size);
  return 0;
}

ssize_t clinux_splice(int from, int to, size_t most) {
  return splice(from, NULL, to, NULL, most, SPLICE_F_MOVE | SPLICE_F_NONBLOCK);
}

// Runs in the child of vfork(2), which shares the parent's memory and so makes only system calls.
// posix_spawn(3) would do, but cannot set limits.
static int run_program(
    const char *program, char *const arguments[], char *const environment[], int input, int output,
    int errors, uint64_t files) {
  struct sigaction action = {.sa_handler = SIG_DFL};
  for (int signal = 1; signal < NSIG; signal++) sigaction(signal, &action, NULL);
  struct rlimit limit;
  if (files > 0 && getrlimit(RLIMIT_NOFILE, &limit) == 0 && files <= limit.rlim_max) {
    limit.rlim_cur = files;
    setrlimit(RLIMIT_NOFILE, &limit);
  }
  if (setpgid(0, 0) != 0 || chdir("/") != 0) return errno;
  if (dup2(input, 0) < 0 || dup2(output, 1) < 0 || dup2(errors, 2) < 0) return errno;
#ifdef SYS_close_range
  // This program's descriptors are closed on exec, but those of libraries may not be.
  syscall(SYS_close_range, 3u, ~0u, 0u);
#endif
  sigset_t none;
  sigemptyset(&none);
  sigprocmask(SIG_SETMASK, &none, NULL);
  execve(program, arguments, environment);
  return errno;
}

int clinux_spawn(
    const char *program, char *const arguments[], char *const environment[], int input, int output,
    int errors, uint64_t files, pid_t *child) {
  // The child must not run the parent's signal handlers in the shared memory.
  sigset_t all, before;
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &before);
  volatile int code = 0;
  pid_t process = vfork();
  if (process == 0) {
    code = run_program(program, arguments, environment, input, output, errors, files);
    _exit(127);
  }
  if (process < 0) code = errno;
  pthread_sigmask(SIG_SETMASK, &before, NULL);
  if (process > 0 && code != 0) waitpid(process, NULL, 0);
  *child = process;
  return code;
}

int clinux_memory_file(const char *name) { return memfd_create(name, MFD_CLOEXEC); }

int clinux_watch_process(pid_t process) {
#ifdef SYS_pidfd_open
  return (int)syscall(SYS_pidfd_open, process, 0);
#else
  errno = ENOSYS;
  return -1;
#endif
}

int clinux_child_ended(pid_t child) {
  siginfo_t info;
  info.si_pid = 0;
  int result = waitid(P_PID, (id_t)child, &info, WEXITED | WNOHANG | WNOWAIT);
  return (result == 0 && info.si_pid == child) || (result != 0 && errno == ECHILD);
}

int clinux_exchange(const char *one, const char *other) {
  return renameat2(AT_FDCWD, one, AT_FDCWD, other, RENAME_EXCHANGE);
}

static char damage_message[4096];
static char incomplete_file[4096];
static char **restart_arguments;
static char **restart_environment;

static void handle_damage(int signal) {
  (void)signal;
  // Only async-signal-safe functions may be called here.
  if (restart_arguments != NULL) {
    sigset_t none;
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
    execve("/proc/self/exe", restart_arguments, restart_environment);
  }
  ssize_t written = write(STDERR_FILENO, damage_message, strlen(damage_message));
  (void)written;
  if (incomplete_file[0] != 0) unlink(incomplete_file);
  _exit(65);
}

void clinux_exit_on_damage(const char *text) {
  struct sigaction action = {.sa_handler = handle_damage};
  strncpy(damage_message, text, sizeof damage_message - 1);
  sigaction(SIGSEGV, &action, NULL);
  sigaction(SIGBUS, &action, NULL);
  sigaction(SIGABRT, &action, NULL);
}

void clinux_restart_on_damage(const char *variable) {
  static char text[1 << 17];
  int file = open("/proc/self/cmdline", O_RDONLY | O_CLOEXEC);
  ssize_t size = file < 0 ? 0 : read(file, text, sizeof text);
  if (file >= 0) close(file);
  // If the command line does not fit, there is no restart.
  if (size <= 0 || size == sizeof text) return;
  size_t words = 0, variables = 0;
  for (ssize_t place = 0; place < size; place++) words += text[place] == 0;
  while (environ[variables] != NULL) variables++;
  char **arguments = calloc(words + 1, sizeof *arguments);
  restart_environment = calloc(variables + 2, sizeof *restart_environment);
  if (arguments == NULL || restart_environment == NULL) return;
  char *word = text;
  for (size_t number = 0; number < words; number++) {
    arguments[number] = word;
    word += strlen(word) + 1;
  }
  memcpy(restart_environment, environ, variables * sizeof *environ);
  restart_environment[variables] = strdup(variable);
  if (restart_environment[variables] != NULL) restart_arguments = arguments;
}

void clinux_cancel_restart(void) { restart_arguments = NULL; }

void clinux_remove_on_damage(const char *path) { strncpy(incomplete_file, path, sizeof incomplete_file - 1); }
