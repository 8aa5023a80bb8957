import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { reservePorts } from '../../support/reserve-ports.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { patient, raft, startRaft } from './runner.ts';

it('new nodes that agree on --peers form their cluster, and the one with others ends and can be corrected', async () => {
  const directory = temporaryDirectory();
  const ports = await reservePorts(4);
  const [one = '', two = '', three = '', four = ''] = ports.map((port, at) => `${at + 1}=http://127.0.0.1:${port}`);
  const dirOf = (id: string) => join(directory, id);
  const start = (id: string, ...peers: readonly string[]) =>
    startRaft(['node', 'run', '--id', id, '--data-dir', dirOf(id), '--peers', peers.join()]);
  const right = [start('1', one, two, three)];
  const wrong = start('3', one, two, three, four);
  onTestFinished(async () => {
    for (const { child } of [...right, wrong]) child.kill('SIGKILL');
    await Promise.all([...right, wrong].map(({ ended }) => ended));
  });

  await Promise.all([...right, wrong].map(({ line }) => line(/ listens on /)));
  const put = ['kv', 'put', 'color', 'blue', '--server', one.slice(2)];
  // The client waits for a leader, although it finds a node of another cluster among the members.
  expect(await raft([...put, '--timeout', '1'])).toMatchObject({ code: 69 });

  right.push(start('2', one, two, three));
  expect(await raft(patient(put))).toMatchObject({ code: 0 });
  expect(await wrong.ended).toMatchObject({
    code: 78,
    stderr: expect.stringContaining(`the members differ: only this node has ${four}.`),
  });

  const unused = await start('3', one, two, three).ended;
  expect(unused).toMatchObject({ code: 78, stderr: expect.stringContaining(`  rm -r ${dirOf('3')}\n`) });
  await rm(dirOf('3'), { recursive: true });
  const corrected = start('3', one, two, three);
  right.push(corrected);
  await corrected.line(/ is the leader of term /);
});
