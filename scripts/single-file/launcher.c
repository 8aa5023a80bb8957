/*
 * The executable's launcher. It unpacks Node, its libraries and the program into a directory, unless they are already
 * there, and runs them. It is linked statically and bundles Node's dynamic loader, so the host needs only a kernel.
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "run-in.h"

struct file {
  const char *path;
  size_t start, size;
  mode_t mode;
};

/* scripts/single-file.ts writes both files, and defines HASH, that of the content, and MEGABYTES. */
static const struct file files[] = {
#include "files.h"
};
extern const char content[];
__asm__(".section .rodata\n.balign 4096\n.global content\ncontent: .incbin \"content\"\n.previous");

/* Makes the directories above a path. */
static int make_parents(char *path) {
  for (char *slash = strchr(path + 1, '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
    *slash = '\0';
    int result = mkdir(path, 0700);
    *slash = '/';
    if (result != 0 && errno != EEXIST) return -1;
  }
  return 0;
}

/* Another user could put programs of theirs into any other directory. */
static int is_own(const char *directory) {
  struct stat found;
  if (stat(directory, &found) != 0) return 0;
  if (found.st_uid == geteuid() && (found.st_mode & (S_IWGRP | S_IWOTH)) == 0) return 1;
  errno = EPERM;
  return 0;
}

static int write_file(const char *path, const struct file *file) {
  int descriptor = open(path, O_WRONLY | O_CREAT | O_TRUNC, file->mode);
  if (descriptor < 0) return -1;
  for (size_t done = 0; done < file->size;) {
    ssize_t written = write(descriptor, content + file->start + done, file->size - done);
    if (written < 0) {
      int reason = errno;
      close(descriptor);
      errno = reason;
      return -1;
    }
    done += written;
  }
  return close(descriptor);
}

/* Each file gets its name when it is complete: the program may be started twice at the same time, or be interrupted. */
static int unpack(const char *directory) {
  char path[PATH_MAX], temporary[PATH_MAX + 16];
  for (size_t i = 0; i < sizeof files / sizeof *files; i++) {
    struct stat found;
    snprintf(path, sizeof path, "%s/%s", directory, files[i].path);
    if (stat(path, &found) == 0 && (size_t)found.st_size == files[i].size) continue;
    snprintf(temporary, sizeof temporary, "%s.%d", path, (int)getpid());
    if (make_parents(path) != 0 || write_file(temporary, &files[i]) != 0 || rename(temporary, path) != 0) {
      int reason = errno;
      unlink(temporary);
      errno = reason;
      return -1;
    }
  }
  return 0;
}

/* Unpacks into PARENT/NAME/HASH and runs the program there. Returns the reason if that fails. */
static int try_in(const char *parent, const char *name, int count, char **arguments) {
  char own[PATH_MAX / 2], directory[PATH_MAX / 2 + sizeof HASH + 1];
  if (snprintf(own, sizeof own, "%s/%s/", parent, name) >= (int)sizeof own) return ENAMETOOLONG;
  if (make_parents(own) != 0 || !is_own(own)) return errno;
  /* While the program runs, this lock keeps systemd-tmpfiles from deleting old files in /var/tmp. */
  flock(open(own, O_RDONLY | O_DIRECTORY), LOCK_SH | LOCK_NB);
  snprintf(directory, sizeof directory, "%s" HASH, own);
  if (unpack(directory) == 0) run_in(directory, count, arguments);
  return errno;
}

int main(int count, char **arguments) {
  const char *cache = getenv("XDG_CACHE_HOME"), *home = getenv("HOME");
  char shared[32];
  snprintf(shared, sizeof shared, "raft-%u", (unsigned)geteuid());
  int reason = 0;
  if (cache != NULL && cache[0] == '/') reason = try_in(cache, "raft", count, arguments);
  /* After `sudo`, this can be the home of another user. */
  if (home != NULL && home[0] == '/' && (access(home, F_OK) != 0 || is_own(home))) {
    int failure = try_in(home, ".cache/raft", count, arguments);
    if (reason == 0) reason = failure;
  }
  /* /dev/shm is memory, for a machine whose disks are full. A bare root directory has none of them. */
  const char *others[] = {"/var/tmp", "/tmp", "/dev/shm", ""};
  for (size_t i = 0; i < sizeof others / sizeof *others; i++) {
    if (access(others[i], F_OK) != 0 && others[i][0] != '\0') continue;
    int failure = try_in(others[i], shared, count, arguments);
    if (reason == 0) reason = failure;
  }
  fprintf(stderr,
          "Error: raft could not unpack itself: %s.\n"
          "  Set XDG_CACHE_HOME to a directory of yours with %d MB of free space, from which programs may run.\n",
          strerror(reason), MEGABYTES);
  return 73;
}
