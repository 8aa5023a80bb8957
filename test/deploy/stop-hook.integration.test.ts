import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { execa } from 'execa';
import { describe, expect, it, onTestFinished } from 'vitest';
import { eventually } from '../support/eventually.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

const HOOK = join(import.meta.dirname, '../../deploy/systemd/raft-before-stop');

/** Runs the hook as systemd does. `script` stands in for `raft`, and a sleeping process for the node. */
function startHook(script: string) {
  const cwd = temporaryDirectory();
  writeFileSync(join(cwd, 'raft'), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  const node = execa('sleep', ['300'], { reject: false });
  const env = { MAINPID: String(node.pid), PATH: `${cwd}${delimiter}${process.env.PATH}` };
  const hook = execa('sh', [HOOK, 'https://10.0.0.1:7600'], { cwd, env, reject: false, detached: true });
  onTestFinished(async () => {
    node.kill('SIGKILL');
    if (hook.pid !== undefined && hook.nodeChildProcess.exitCode === null) process.kill(-hook.pid, 'SIGKILL');
    await Promise.all([node, hook]);
  });
  return { cwd, node, hook };
}

describe.runIf(process.platform === 'linux')('the stop hook', () => {
  it.each([
    ['with a reservation', ''],
    ['without reservations', 'case "$*" in *--reserve*) exit 78;; esac'],
  ])('stops waiting %s when its node exits', async (_, refusal) => {
    const { cwd, node, hook } = startHook(`${refusal}\n: >waiting\nexec sleep 300`);
    await eventually('the hook waits', () => existsSync(join(cwd, 'waiting')) || undefined);
    node.kill();

    // The result also waits for the command, which shares the hook's output.
    expect((await hook).exitCode).toBe(0);
  });

  it.each([
    { code: 0, callCount: 1 },
    { code: 3, callCount: 1 },
    { code: 78, callCount: 2 },
  ])('waits for the exit code $code while its node runs', async ({ code, callCount }) => {
    const { cwd, hook } = startHook(`sleep 0.3\necho "$*" >>calls\nexit ${code}`);

    expect((await hook).exitCode).toBe(code);
    const calls = readFileSync(join(cwd, 'calls'), 'utf8');
    expect(calls.match(/^node may-stop https:\S+ --wait 5m/gm)).toHaveLength(callCount);
  });
});
