// A preloaded library. After each call that changes a name or syncs, it reports the call to the socket in
// $POWER_CUT_SOCKET, and waits until the connection is closed. So the power can fail between any two of these calls.

#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

static struct sockaddr_un address = {AF_UNIX};

__attribute__((constructor)) static void read_address(void) {
  snprintf(address.sun_path, sizeof address.sun_path, "%s", getenv("POWER_CUT_SOCKET"));
}

static void report_path(const char *call, const char *path) {
  int connection = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (connect(connection, (struct sockaddr *)&address, sizeof address) == 0) {
    char byte;
    dprintf(connection, "%s %s", call, path);
    TEMP_FAILURE_RETRY(read(connection, &byte, 1));
  }
  close(connection);
}

static void report_fd(const char *call, int fd) {
  char link[64], path[PATH_MAX] = "";
  snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
  if (readlink(link, path, sizeof path - 1) > 0) report_path(call, path);
}

#define WRAP(call, parameters, arguments, subject)                     \
  int call parameters {                                                \
    int result = ((int(*) parameters)dlsym(RTLD_NEXT, #call))arguments; \
    if (result == 0) report_##subject(#call, subject);                 \
    return result;                                                     \
  }

WRAP(rename, (const char *from, const char *path), (from, path), path)
WRAP(link, (const char *from, const char *path), (from, path), path)
WRAP(unlink, (const char *path), (path), path)
WRAP(mkdir, (const char *path, mode_t mode), (path, mode), path)
WRAP(rmdir, (const char *path), (path), path)
WRAP(ftruncate64, (int fd, off64_t size), (fd, size), fd)
WRAP(fsync, (int fd), (fd), fd)
WRAP(fdatasync, (int fd), (fd), fd)
