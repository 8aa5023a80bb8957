/* /bin/raft in the container image, which has no shell for a script. scripts/single-file.ts defines DIRECTORY. */
#include "run-in.h"

int main(int count, char **arguments) {
  run_in(DIRECTORY, count, arguments);
  perror("Error: raft could not run the program in " DIRECTORY);
  return 73;
}
