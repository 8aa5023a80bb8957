// Flags whose effect shows only in a duration, on a screen or on a certain host. Each command runs in this process,
// up to the function that must receive the flag.
import { copyFileSync } from 'node:fs';
import { join } from 'node:path';
import { Config } from '@oclif/core';
import { afterEach, describe, expect, it, vi } from 'vitest';
import type { BaseCommand } from '../../src/cli/base-command.ts';
import * as terminal from '../../src/cli/io/terminal.ts';
import * as commandInput from '../../src/cli/kv/command-input.ts';
import * as foregroundNode from '../../src/cli/node/foreground-node.ts';
import * as inspector from '../../src/cli/tui/inspector/run-inspector.ts';
import * as top from '../../src/cli/tui/top/run-top.ts';
import * as members from '../../src/client/admin/change-members.ts';
import * as httpClient from '../../src/client/http-client.ts';
import { SendCommand } from '../../src/commands/command.ts';
import { ConfigSet } from '../../src/commands/config/set.ts';
import { LogInspect } from '../../src/commands/log/inspect.ts';
import { LogVerify } from '../../src/commands/log/verify.ts';
import { NodeRun } from '../../src/commands/node/run.ts';
import { Status } from '../../src/commands/status.ts';
import { Top } from '../../src/commands/top.ts';
import { requirePresent } from '../../src/lib/assert.ts';
import { createCluster } from '../../src/operate/local/cluster-file.ts';
import * as monitor from '../../src/operate/monitor/watch-cluster.ts';
import { ROOT } from '../docs/markdown.ts';
import { fixturePath } from '../logfmt/logs.ts';
import { reservePorts } from '../support/reserve-ports.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

vi.mock('node:os', async (importOriginal) => ({ ...(await importOriginal<object>()), hostname: () => 'raft-2' }));

const config = await Config.load({ root: ROOT, userPlugins: false, devPlugins: false });
const REACHED = new Error('The command reached the function.');

afterEach(() => void vi.restoreAllMocks());

/** A spy on a function or on a constructor. */
interface Spy {
  readonly mock: { readonly calls: readonly (readonly unknown[])[] };
  mockImplementation(implementation: () => never): unknown;
}

function stopCommand(): never {
  throw REACHED;
}

/** Runs a command until it calls `spy`, and returns the arguments of that call. */
async function runUntil(command: BaseCommand, spy: Spy): Promise<readonly unknown[]> {
  spy.mockImplementation(stopCommand);
  await expect(command.run()).rejects.toBe(REACHED);
  return spy.mock.calls[0] ?? [];
}

async function createStoppedCluster(tls = false) {
  return await createCluster(temporaryDirectory(), { machine: 'kv', ports: await reservePorts(1), tls });
}

describe.each(['get k', '-'])('command %s --timeout', (text) => {
  const createCommand = async () =>
    new SendCommand([text, '--timeout=42', '--dir', (await createStoppedCluster()).dir], config);

  it('limits the write', async () => {
    const [options] = await runUntil(await createCommand(), vi.spyOn(httpClient, 'createLightClient'));
    expect(options).toMatchObject({ timeoutMs: 42_000 });
  });

  it('limits the lookup of the state machine', async () => {
    expect(await runUntil(await createCommand(), vi.spyOn(commandInput, 'CommandValidator'))).toContain(42_000);
  });
});

it('config set --timeout limits both the wait for a leader and the change', async () => {
  const command = new ConfigSet(['node1', '--timeout=42', '--dir', (await createStoppedCluster()).dir], config);
  const [options] = await runUntil(command, vi.spyOn(members, 'changeMembers'));
  expect(options).toMatchObject({ leaderWaitMs: 42_000, timeoutMs: 42_000 });
});

describe('top', () => {
  it('polls at --interval', async () => {
    const command = new Top(['--interval=7', '--json', '--dir', (await createStoppedCluster()).dir], config);
    expect(await runUntil(command, vi.spyOn(monitor, 'watchCluster'))).toMatchObject([{ intervalMs: 7_000 }]);
  });

  it('gives --tls to the screen, which opens logs with it', async () => {
    vi.spyOn(terminal, 'canUseFullScreen').mockReturnValue(true);
    const { dir, credentials } = await createStoppedCluster(/* tls */ true);
    const tls = requirePresent(credentials, 'a certificate').files;
    const command = new Top(['--tls', tls.join(','), '--dir', dir], config);
    expect(await runUntil(command, vi.spyOn(top, 'runTop'))).toMatchObject([{ serverFlags: { tls } }]);
  });
});

it('status passes on a directory that looks like a flag as an operand', async () => {
  const [words] = await runUntil(new Status(['--', '--json'], config), vi.spyOn(LogVerify, 'run'));
  expect(words).toEqual(['--', '--json']);
});

describe('log inspect', () => {
  it('gives --dir to the viewer, for the names of the members', async () => {
    vi.spyOn(terminal, 'canUseFullScreen').mockReturnValue(true);
    const { dir } = await createStoppedCluster();
    const command = new LogInspect([fixturePath('etcd/kubernetes'), '--dir', dir], config);
    expect(await runUntil(command, vi.spyOn(inspector, 'runInspector'))).toMatchObject([{ clusterDir: dir }]);
  });

  it('gives --wal-dir to the viewer, for the commands that it suggests', async () => {
    vi.spyOn(terminal, 'canUseFullScreen').mockReturnValue(true);
    const wal = fixturePath('etcd/kubernetes/member/wal');
    const command = new LogInspect([fixturePath('etcd/kubernetes'), '--wal-dir', wal], config);
    const [request] = await runUntil(command, vi.spyOn(inspector, 'runInspector'));
    expect(request).toMatchObject({ sourceFlags: { 'wal-dir': wal } });
  });

  it.each([
    { flags: [], shown: '(masked)' },
    { flags: ['--secrets'], shown: '4a597a8e-' },
  ])('$flags prints a secret of several logs to a pipe as $shown', async ({ flags, shown }) => {
    const directory = temporaryDirectory();
    const logs = [join(directory, 'a.db'), join(directory, 'b.db')];
    for (const log of logs) copyFileSync(fixturePath('raft-boltdb/consul-acl.db'), log);
    const write = vi.spyOn(process.stdout, 'write').mockReturnValue(true);
    await new LogInspect([...logs, ...flags], config).run();
    const table = write.mock.calls.map(([text]) => text).join('');
    expect(table.match(/^ *19 .*/m)?.[0]).toContain(`"ID":"${shown}`);
  });
});

it.each([
  { flags: [], name: 'raft-2' },
  { flags: ['--name=berlin'], name: 'berlin' },
])('node run --identity-from-hostname $flags names the node $name', async ({ flags, name }) => {
  const command = new NodeRun(['--identity-from-hostname', ...flags, '--data-dir', temporaryDirectory()], config);
  const [parsed] = await runUntil(command, vi.spyOn(foregroundNode, 'runForegroundNode'));
  expect(parsed).toMatchObject({ id: '3', name });
});
