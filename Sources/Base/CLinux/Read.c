// Keeps a null route from ending the process.
//
// A TCP connection that times out reports the error of its last search for a route. For a route of
// the type `blackhole`, that is EINVAL. SwiftNIO takes EINVAL from read(2) for a bug, and traps.
// No socket option prevents that, and libraries open most sockets. So this function takes the place
// of the C library's in the whole program.

#define _GNU_SOURCE

#include <errno.h>
#include <netinet/in.h>
#include <stdbool.h>
#include <sys/socket.h>
#include <sys/types.h>

// glibc's other name for read(2).
extern ssize_t __read(int descriptor, void *buffer, size_t size);

static bool is_tcp(int descriptor) {
  int protocol;
  socklen_t size = sizeof protocol;
  return getsockopt(descriptor, SOL_SOCKET, SO_PROTOCOL, &protocol, &size) == 0 &&
         protocol == IPPROTO_TCP;
}

ssize_t read(int descriptor, void *buffer, size_t size) {
  ssize_t count = __read(descriptor, buffer, size);
  if (count < 0 && errno == EINVAL) errno = is_tcp(descriptor) ? EHOSTUNREACH : EINVAL;
  return count;
}
