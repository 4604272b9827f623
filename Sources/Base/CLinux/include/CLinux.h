// Linux functions that Swift's import of the C library lacks or has in several modules. The module
// of `struct stat`, for example, depends on what a file imports first.
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/types.h>
#include <sys/xattr.h>

// EPOLLEXCLUSIVE and EPOLLET do not fit into the type of their enumeration.
#define CLINUX_EPOLL_EXCLUSIVE 0x10000000u
#define CLINUX_EPOLL_EDGE 0x80000000u

// accept4(2): accepts the next connection, non-blocking and closed on exec.
int clinux_accept(int listener);

// socket(2) in the network namespace that is mounted at `path`. The caller stays in its own.
int clinux_socket_in(const char *path, int domain, int type, int protocol);

// The status of a file.
struct clinux_file {
  uint64_t device, inode;
  int64_t size, seconds, nanoseconds;
  uint32_t mode, owner;
};

// stat(2), or lstat(2) if `follows` is 0.
int clinux_stat_path(const char *path, int follows, struct clinux_file *out);

// fstat(2).
int clinux_stat_descriptor(int descriptor, struct clinux_file *out);

// What a copy of a directory needs to know of an entry.
struct clinux_entry {
  uint64_t device, inode, links, special_device;
  int64_t size, modified_seconds, modified_nanoseconds, changed_seconds, changed_nanoseconds;
  uint32_t mode, owner, group;
};

// fstatat(2), which follows no link. An empty name stands for the descriptor itself.
int clinux_stat_entry(int directory, const char *name, struct clinux_entry *out);

// utimensat(2), which follows no link: sets the time of modification.
int clinux_set_modified(int directory, const char *name, int64_t seconds, int64_t nanoseconds);

// FICLONE of ioctl(2): has a file share the blocks of another one.
int clinux_clone(int from, int to);

// fallocate(2): makes a hole in a file.
int clinux_punch(int file, int64_t offset, int64_t length);

// sync_file_range(2): writes the dirty pages of a file, and waits for that.
int clinux_write_back(int file);

// Returns whether a file may be open or mapped for writing. It takes a lease for a moment.
bool clinux_may_have_writer(int file);

// Returns whether a file is on ext2 to ext4, XFS, Btrfs or F2FS. There, the first write to a clean
// page of a mapping changes the file's times.
bool clinux_dates_mapped_writes(int file);

// pipe2(2): makes a pipe of about `size` bytes, non-blocking and closed on exec.
int clinux_pipe(int ends[2], int size);

// splice(2): moves up to `most` bytes between a pipe and a socket without copying them to this
// process.
ssize_t clinux_splice(int from, int to, size_t most);

// Starts a program in "/", in its own process group and with default signal handlers. `files` is
// its limit of open files (0: this process's limit). Its only descriptors are the three standard
// ones: `input`, `output` and `errors`. Returns 0 or an errno.
int clinux_spawn(
    const char *program, char *const arguments[], char *const environment[], int input, int output,
    int errors, uint64_t files, pid_t *child);

// memfd_create(2): creates a file in memory, closed on exec.
int clinux_memory_file(const char *name);

// pidfd_open(2): returns a descriptor that becomes readable when a process ends; -1 if unsupported.
int clinux_watch_process(pid_t process);

// Returns whether a child has ended. It is not reaped, so its process and group ids are not reused.
int clinux_child_ended(pid_t child);

// renameat2(2): exchanges two files or directories atomically.
int clinux_exchange(const char *one, const char *other);

// Installs a handler for the signals that a damaged file can cause: SIGSEGV, SIGBUS, and SIGABRT
// from a library that finds a contradiction. It prints `text` on standard error and exits with 65.
void clinux_exit_on_damage(const char *text);

// Makes that handler restart the program instead, once, with `variable` (NAME=value) in its
// environment.
void clinux_restart_on_damage(const char *variable);

// Makes that handler exit again instead of restarting.
void clinux_cancel_restart(void);

// Sets the incomplete file that the handler removes before it exits; empty for none.
void clinux_remove_on_damage(const char *path);

// Moves the calling thread, and the children that it starts later, into a network namespace that
// has nothing but loopback. Returns a socket that is bound to 127.0.0.1:`port` there, or -1.
int clinux_isolate(uint16_t port);
