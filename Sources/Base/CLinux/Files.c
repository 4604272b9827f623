#define _GNU_SOURCE
#include "CLinux.h"

#include <fcntl.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <signal.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/vfs.h>

int clinux_stat_entry(int directory, const char *name, struct clinux_entry *out) {
  struct stat status;
  if (fstatat(directory, name, &status, AT_SYMLINK_NOFOLLOW | AT_EMPTY_PATH) != 0) return -1;
  *out = (struct clinux_entry){
      .device = status.st_dev,
      .inode = status.st_ino,
      .links = status.st_nlink,
      .special_device = status.st_rdev,
      .size = status.st_size,
      .modified_seconds = status.st_mtim.tv_sec,
      .modified_nanoseconds = status.st_mtim.tv_nsec,
      .changed_seconds = status.st_ctim.tv_sec,
      .changed_nanoseconds = status.st_ctim.tv_nsec,
      .mode = status.st_mode,
      .owner = status.st_uid,
      .group = status.st_gid,
  };
  return 0;
}

int clinux_set_modified(int directory, const char *name, int64_t seconds, int64_t nanoseconds) {
  struct timespec times[2] = {{0, UTIME_OMIT}, {seconds, nanoseconds}};
  return utimensat(directory, name, times, AT_SYMLINK_NOFOLLOW);
}

int clinux_clone(int from, int to) { return ioctl(to, FICLONE, from); }

int clinux_punch(int file, int64_t offset, int64_t length) {
  return fallocate(file, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, offset, length);
}

int clinux_write_back(int file) {
  return sync_file_range(
      file, 0, 0, SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER);
}

bool clinux_may_have_writer(int file) {
  // A lease that is broken sends a signal. Unlike SIGIO, this one ends no process.
  if (fcntl(file, F_SETSIG, SIGURG) != 0 || fcntl(file, F_SETLEASE, F_RDLCK) != 0) return true;
  return fcntl(file, F_SETLEASE, F_UNLCK) != 0;
}

bool clinux_dates_mapped_writes(int file) {
  struct statfs disk;
  if (fstatfs(file, &disk) != 0) return false;
  uint32_t type = (uint32_t)disk.f_type;
  return type == EXT4_SUPER_MAGIC || type == XFS_SUPER_MAGIC || type == BTRFS_SUPER_MAGIC ||
         type == F2FS_SUPER_MAGIC;
}
