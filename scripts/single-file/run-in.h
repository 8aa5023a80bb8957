/* Runs the unpacked program with the loader and the libraries that came with it. */
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Returns only if it fails, for example on a file system from which no programs may run. */
static void run_in(const char *directory, int count, char **arguments) {
  char loader[PATH_MAX], libraries[PATH_MAX], node[PATH_MAX], program[PATH_MAX];
  snprintf(loader, sizeof loader, "%s/raft", directory);
  snprintf(libraries, sizeof libraries, "%s/lib", directory);
  snprintf(node, sizeof node, "%s/node", directory);
  snprintf(program, sizeof program, "%s/bin/single-file.js", directory);
  char *first[] = {loader, "--library-path", libraries, node, program};
  char **all = calloc(sizeof first / sizeof *first + count, sizeof *all);
  if (all == NULL) return;
  memcpy(all, first, sizeof first);
  /* This also copies the NULL at their end. */
  memcpy(all + sizeof first / sizeof *first, arguments + 1, count * sizeof *all);
  execv(loader, all);
  free(all);
}
