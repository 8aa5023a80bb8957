// A preload that kills the process just after it has renamed something to a path that ends with $KILL_AFTER_RENAME_TO.

import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';

const { rename } = fs;
const { rename: renameAsync } = fs.promises;

function killIfDue(path) {
  if (path.endsWith(process.env.KILL_AFTER_RENAME_TO)) process.kill(process.pid, 'SIGKILL');
}

fs.rename = (from, to, done) =>
  rename(from, to, (error) => {
    killIfDue(to);
    done(error);
  });
fs.promises.rename = (from, to) => renameAsync(from, to).then(() => killIfDue(to));

syncBuiltinESMExports();
