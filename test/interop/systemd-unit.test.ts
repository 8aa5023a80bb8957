import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { describe, expect, it, onTestFinished } from 'vitest';
import { getExitCode } from '../../src/lib/errors.ts';
import { raft } from '../e2e/commands/runner.ts';
import { requireProgram } from '../support/programs.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

const UNIT = fileURLToPath(new URL('../../deploy/systemd/raft.service', import.meta.url));
const RUN = fileURLToPath(new URL('../../bin/run.js', import.meta.url));

/** The values of a setting of the unit. */
function valuesOf(setting: string): readonly string[] {
  const line = readFileSync(UNIT, 'utf8')
    .split('\n')
    .find((each) => each.startsWith(`${setting}=`));
  return line?.slice(setting.length + 1).split(' ') ?? [];
}

/** The system calls in a set of systemd, and in the sets that it includes. */
function callsIn(set: string): readonly string[] {
  const [, ...lines] = execFileSync('systemd-analyze', ['syscall-filter', set], { encoding: 'utf8' }).split('\n');
  const names = lines.map((line) => line.trim()).filter((name) => /^[@\w]/.test(name));
  return names.flatMap((name) => (name.startsWith('@') ? callsIn(name) : [name]));
}

describe('the unit for systemd', () => {
  it('allows every system call of a node with TLS', async (context) => {
    for (const name of ['strace', 'systemd-analyze', 'systemd-notify']) requireProgram(name, context);
    const path = temporaryDirectory();
    const tls = join(path, 'tls');
    await raft(['tls', 'init', tls]);
    await raft(['tls', 'issue', '--node', '1', '--ca', tls]);
    const calls = join(path, 'calls');
    const node = ['node', 'run', '--id', '1', '--data-dir', join(path, 'data'), '--supervised'];
    const place = ['--listen', '127.0.0.1:0', '--advertise', 'https://127.0.0.1:1'];
    const run = [process.execPath, RUN, ...node, ...place, '--tls', join(tls, 'node-1.pem')];
    const traced = spawn('strace', ['-f', '-qq', '-c', '-U', 'name', '-o', calls, ...run], {
      env: { ...process.env, NOTIFY_SOCKET: join(path, 'nobody') },
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    const lines = createInterface({ input: traced.stdout });
    const ended = once(traced, 'exit');
    onTestFinished(async () => {
      traced.stdin.end();
      await ended;
    });
    let url: string | undefined;
    for await (const line of lines) {
      url = / listens on (\S+),/.exec(line)?.[1];
      if (url !== undefined) break;
    }
    const there = ['--server', url ?? '', '--tls', join(tls, 'node-1.pem'), '--timeout', '60'];
    const put = await raft(['kv', 'put', 'color', 'blue', ...there]);
    const save = await raft(['snapshot', 'save', join(path, 'backup'), ...there]);
    traced.stdin.end();
    await ended;

    expect([put.code, save.code]).toEqual([0, 0]);
    const [, ...used] = readFileSync(calls, 'utf8').match(/^(?!total)[a-z]\w+$/gm) ?? [];
    expect(used).toContain('fdatasync');
    const allowed = new Set(valuesOf('SystemCallFilter').flatMap(callsIn));
    expect(used.filter((name) => !allowed.has(name))).toEqual([]);
  });

  it('has only settings that systemd knows, each in its section', (context) => {
    const { stderr } = spawnSync(requireProgram('systemd-analyze', context), ['verify', UNIT], { encoding: 'utf8' });

    expect(stderr).not.toContain('raft.service');
  });
});

it("systemd knows every setting of the backup's unit", (context) => {
  const unit = join(UNIT, '../raft-backup.service');
  const { stderr } = spawnSync(requireProgram('systemd-analyze', context), ['verify', unit], { encoding: 'utf8' });

  expect(stderr).not.toContain('raft-backup.service');
});

it('systemd does not restart a node whose configuration is wrong', () => {
  const codes = valuesOf('RestartPreventExitStatus').map(Number);

  for (const code of ['usage', 'damaged', 'no-such-file', 'not-permitted', 'configuration'] as const)
    expect(codes).toContain(getExitCode(code));
  for (const code of ['unreachable', 'address-in-use', 'disk-failed'] as const)
    expect(codes).not.toContain(getExitCode(code));
});
