// A preload that makes each of a node's syncs, and each write to a file opened with O_DSYNC, take $SLOW_SYNC_MS longer.

import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';

const { open } = fs;
const synchronousFiles = new Set();

fs.open = (path, flags, ...rest) => {
  const done = rest.pop();
  open(path, flags, ...rest, (error, fd) => {
    if (flags & fs.constants.O_DSYNC) synchronousFiles.add(fd);
    else synchronousFiles.delete(fd);
    done(error, fd);
  });
};

for (const name of ['fsync', 'fdatasync', 'write']) {
  const call = fs[name];
  fs[name] = (fd, ...rest) => {
    if (name === 'write' && !synchronousFiles.has(fd)) return call(fd, ...rest);
    setTimeout(call, Number(process.env.SLOW_SYNC_MS), fd, ...rest);
  };
}

syncBuiltinESMExports();
