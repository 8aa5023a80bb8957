// Flags whose effect shows only in a duration, on a screen or on a certain host. Each command runs in this process,
// up to the function that must receive the flag.
import { copyFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, describe, expect, it, vi } from 'vitest';
import * as terminal from '../../../src/cli/io/terminal.ts';
import * as inspector from '../../../src/cli/tui/inspector/run-inspector.ts';
import { LogInspect } from '../../../src/commands/log/inspect.ts';
import { config, createStoppedCluster, runUntil } from '../../cli/flag-wiring.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { fixturePath } from '../support/fixtures.ts';

afterEach(() => void vi.restoreAllMocks());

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
