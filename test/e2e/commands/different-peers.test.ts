import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { reservePorts } from '../../support/reserve-ports.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { patient, raft, startRaft } from './runner.ts';

it('new nodes wait while their --peers differ, and form their cluster once that is corrected', async () => {
  const directory = temporaryDirectory();
  const ports = await reservePorts(4);
  const [one = '', two = '', three = '', four = ''] = ports.map((port, at) => `${at + 1}=http://127.0.0.1:${port}`);
  const dirOf = (id: string) => join(directory, id);
  const start = (id: string, ...peers: readonly string[]) =>
    startRaft(['node', 'run', '--id', id, '--data-dir', dirOf(id), '--peers', peers.join()]);
  const right = [start('1', one, two, three), start('2', one, two, three)];
  const wrong = start('3', one, two, three, four);
  onTestFinished(async () => {
    for (const { child } of [...right, wrong]) child.kill('SIGKILL');
    await Promise.all([...right, wrong].map(({ ended }) => ended));
  });

  await Promise.all(right.map(({ line }) => line(/node 3 has different --peers/)));
  const put = ['kv', 'put', 'color', 'blue', '--server', one.slice(2)];
  expect(await raft([...put, '--timeout', '1'])).toMatchObject({ code: 69 });

  wrong.child.kill('SIGTERM');
  await wrong.ended;
  // A node closes its port for a moment when it stops waiting, and a command that starts just then finds nobody.
  const listens = right[0]?.line(/ listens on /);
  right.push(start('3', one, two, three));
  await listens;
  expect(await raft(patient(put))).toMatchObject({ code: 0 });
});
