// Flags whose effect shows only in a duration, on a screen or on a certain host. Each command runs in this process,
// up to the function that must receive the flag.
import { afterEach, describe, expect, it, vi } from 'vitest';
import * as terminal from '../../src/cli/io/terminal.ts';
import * as commandInput from '../../src/cli/kv/command-input.ts';
import * as foregroundNode from '../../src/cli/node/foreground-node.ts';
import * as top from '../../src/cli/tui/top/run-top.ts';
import * as members from '../../src/client/admin/change-members.ts';
import * as httpClient from '../../src/client/http-client.ts';
import { SendCommand } from '../../src/commands/command.ts';
import { ConfigSet } from '../../src/commands/config/set.ts';
import { LogVerify } from '../../src/commands/log/verify.ts';
import { NodeRun } from '../../src/commands/node/run.ts';
import { Status } from '../../src/commands/status.ts';
import { Top } from '../../src/commands/top.ts';
import { requirePresent } from '../../src/lib/assert.ts';
import * as monitor from '../../src/operate/monitor/watch-cluster.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { config, createStoppedCluster, runUntil } from './flag-wiring.ts';

vi.mock('node:os', async (importOriginal) => ({ ...(await importOriginal<object>()), hostname: () => 'raft-2' }));

afterEach(() => void vi.restoreAllMocks());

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

it.each([
  { flags: [], name: 'raft-2' },
  { flags: ['--name=berlin'], name: 'berlin' },
])('node run --identity-from-hostname $flags names the node $name', async ({ flags, name }) => {
  const command = new NodeRun(['--identity-from-hostname', ...flags, '--data-dir', temporaryDirectory()], config);
  const [parsed] = await runUntil(command, vi.spyOn(foregroundNode, 'runForegroundNode'));
  expect(parsed).toMatchObject({ id: '3', name });
});
