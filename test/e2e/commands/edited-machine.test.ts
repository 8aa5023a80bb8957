import { existsSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { eventually } from '../../support/eventually.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { raft, startNode, startRaft } from './runner.ts';

it('tells systemd that a node is ready only after its replay has passed', async () => {
  const directory = temporaryDirectory();
  const getPath = (name: string) => join(directory, name);
  const writeMachine = (step: number) =>
    writeFileSync(
      getPath('ids.mjs'),
      `export default { name: 'ids', version: 1, state: () => ({ id: 0 }), commands: { next: (state) => (state.id += ${step}) } };`,
    );
  writeFileSync(getPath('systemd-notify'), `#!/bin/sh\n: > '${getPath('ready')}'\n`, { mode: 0o755 });
  const env = { NOTIFY_SOCKET: getPath('unused'), PATH: `${directory}${delimiter}${process.env.PATH}` };
  const args = ['node', 'run', '--data-dir', getPath('data'), '--machine', getPath('ids.mjs')];
  writeMachine(1);
  const node = await startNode(getPath('data'), '--machine', getPath('ids.mjs'));
  expect(await node.run('command', 'next')).toMatchObject({ stdout: '1\n' });
  await node.stop('SIGKILL');

  writeMachine(2);
  const refused = await raft(args, { env });
  expect(refused).toMatchObject({ code: 78, stderr: expect.stringContaining('gave different results') });
  expect(existsSync(getPath('ready'))).toBe(false);

  writeMachine(1);
  const previous = startRaft(args, { env });
  onTestFinished(async () => {
    previous.child.kill('SIGKILL');
    await previous.ended;
  });
  await eventually('the node has notified systemd', async () => existsSync(getPath('ready')) || undefined);
});
