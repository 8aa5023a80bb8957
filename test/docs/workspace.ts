import { mkdirSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { ROOT } from './markdown.ts';

/** Creates a directory in which a program can import `raft-toolkit`. A shell with it on its PATH also finds `raft`. */
export function createWorkspace(): string {
  const directory = temporaryDirectory();
  symlinkSync(join(ROOT, 'bin/run.js'), join(directory, 'raft'));
  mkdirSync(join(directory, 'node_modules'));
  symlinkSync(ROOT, join(directory, 'node_modules/raft-toolkit'));
  return directory;
}
