import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { requirePresent } from '../../../src/lib/assert.ts';
import { eventually } from '../../support/eventually.ts';
import { RealCluster, STEADY_LEADER } from '../../support/real-cluster.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { raft, startInTest } from '../commands/runner.ts';

const MACHINE = join(import.meta.dirname, '../../fixtures/machines/gated.js');

it('a transfer says that it waits for a backlog, and ends with its command', async () => {
  const cluster = await RealCluster.start(3, undefined, { flags: [...STEADY_LEADER.flags, '--machine', MACHINE] });
  const leader = await cluster.leader();
  const [first, second] = cluster.nodes.filter((node) => node !== leader);
  const [target, third] = [requirePresent(first, 'a follower'), requirePresent(second, 'another follower')];
  const gate = join(temporaryDirectory(), 'slow');
  const transfer = (timeout: string) => [
    'leader',
    'transfer',
    target.name,
    '--server',
    leader.url,
    '--timeout',
    timeout,
  ];
  const fetchBacklog = async () => {
    const [own, leaders] = await Promise.all([cluster.client.status(target.url), cluster.client.status(leader.url)]);
    return leaders.lastApplied - own.lastApplied;
  };
  const buildBacklog = async () => {
    writeFileSync(`${gate}.${target.process.pid}`, '');
    for await (const _ of cluster.client.commands(Array<string>(5_000).fill(gate)));
    const fetchTarget = () => cluster.client.status(target.url);
    const { commitIndex } = await cluster.client.status(leader.url);
    await eventually('it has the entries', async () => (await fetchTarget()).commitIndex >= commitIndex);
    // Its acknowledgement of this command reports the backlog.
    const { index } = await cluster.client.command('last');
    await eventually('the leader knows that', async () => {
      const { members } = await cluster.client.status(leader.url);
      return members.every(({ matchIndex }) => (matchIndex ?? 0) >= index);
    });
  };
  const startWaiting = async () => {
    const command = startInTest(transfer('200'));
    await command.line(/has yet to apply [\d,]+ entries\. Waiting/);
    return command;
  };
  const catchUp = () => rmSync(`${gate}.${target.process.pid}`);

  await buildBacklog();
  const cancelled = await startWaiting();
  cancelled.child.kill('SIGINT');
  await cancelled.ended;
  // This one outlasts the last request of the cancelled command.
  expect(await raft(transfer('4'))).toMatchObject({
    code: 69,
    stderr: expect.stringContaining('Nothing was changed.'),
  });
  const post = (fields: object) =>
    fetch(`${third.url}/raft/transfer`, { method: 'POST', body: JSON.stringify({ target: target.id, ...fields }) });
  expect((await post({ waitMs: '1' })).status).toBe(400);
  const throughIndex = (await cluster.client.status(leader.url)).lastApplied - 1;
  expect(await (await post({ waitMs: 0, throughIndex })).json()).toMatchObject({
    error: { backlog: { throughIndex } },
  });
  catchUp();
  await eventually('it has caught up', async () => (await fetchBacklog()) === 0);
  for (let i = 0; i < 200; i++) await cluster.client.command('another');
  expect(await cluster.leader()).toBe(leader);

  await buildBacklog();
  const patient = await startWaiting();
  // A new leader has yet to hear of the backlog.
  expect(await raft(['leader', 'transfer', third.name, '--server', leader.url])).toMatchObject({ code: 0 });
  expect(await raft(transfer('2'))).toMatchObject({ code: 69 });
  expect(await cluster.leader()).toBe(third);
  catchUp();
  const { code, stderr } = await patient.ended;
  expect([code, stderr.match(/Waiting/g)]).toEqual([0, ['Waiting']]);
  expect(await cluster.leader()).toBe(target);
  expect(cluster.outputOf(leader).match(/(?<=audit: .*: )\w+$/gm)).toEqual(['unreachable', 'ok']);
});
