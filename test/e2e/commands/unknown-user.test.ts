import { spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { expect, it } from 'vitest';

const RUN = fileURLToPath(new URL('../../../bin/run.js', import.meta.url));

/** Runs Node with an unknown user id, and without an environment. */
function asUnknownUser(...args: readonly string[]) {
  return spawnSync(process.execPath, args, {
    uid: 12_345,
    gid: 12_345,
    cwd: '/',
    env: {},
    encoding: 'utf8',
  });
}

it('runs with a user id that the system does not know, as in many containers', ({ skip }) => {
  skip(process.getuid?.() !== 0, 'only root can start a process with another user id');
  skip(asUnknownUser('--check', RUN).status !== 0, 'other users cannot read this checkout');

  expect(asUnknownUser(RUN, '--version')).toMatchObject({ status: 0, stderr: '' });
});
