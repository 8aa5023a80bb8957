import { spawnSync } from 'node:child_process';
import { type Ended, RUN } from './runner.ts';

/** Root has all permissions, so the commands run as the user nobody. */
export const NOBODY = process.getuid?.() === 0 ? { uid: 65_534, gid: 65_534 } : {};

/** Runs the built `raft` as a user without special permissions. */
export function asNobody(...args: readonly string[]): Pick<Ended, 'code' | 'stderr'> {
  const { status, stderr } = spawnSync(process.execPath, [RUN, ...args], {
    ...NOBODY,
    encoding: 'utf8',
    timeout: 60_000,
    // Another user may not have access to the current directory.
    cwd: '/',
  });
  return { code: status, stderr };
}
