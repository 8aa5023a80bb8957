import { copyFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { defineMachine, startNode } from '../../../src/index.ts';
import { requirePresent } from '../../../src/lib/assert.ts';
import { getBuiltInType, toDefinedType } from '../../../src/machines/machine-type.ts';
import { readBackupContents } from '../../../src/operate/backup/contents.ts';
import { listBackup } from '../../../src/operate/backup/directory.ts';
import type { BackupEvent } from '../../../src/operate/backup/events.ts';
import { compareKeys, fetchLiveState } from '../../../src/operate/backup/restore-keys.ts';
import { type BackupOptions, runBackup } from '../../../src/operate/backup/runner.ts';
import { restoreStateAt } from '../../../src/operate/backup/state-at.ts';
import { verifyBackup } from '../../../src/operate/backup/verify.ts';
import { planRecovery } from '../../../src/operate/recovery/recovery-plan.ts';
import { restoreNodes } from '../../../src/operate/recovery/restore-nodes.ts';
import { nodeId } from '../../../src/raft/model/brands.ts';
import { queue, queueWithClear } from '../../support/queue-machine.ts';
import { reservePorts } from '../../support/reserve-ports.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

const PATIENT = { timeoutMs: 60_000 };
const machine = toDefinedType(queue);
const otherMachine = toDefinedType({ ...queue, name: 'stack' });
/** Has the name and the commands of the queue, but another behaviour. */
const changedMachine = toDefinedType({ ...queue, commands: { ...queue.commands, add: () => 0 } });

const failure = (code: string, message: RegExp) => ({ code, message: expect.stringMatching(message) });
const createOptions = () => ({ dataDir: temporaryDirectory(), listen: '127.0.0.1:0', electionTimeoutMs: 50 });
const toTarget = ({ url }: { url: string }) => ({ servers: [url], localCluster: undefined, credentials: undefined });

async function backUp(node: { url: string }, dir: string, options: Partial<BackupOptions> = {}) {
  const events: BackupEvent[] = [];
  const { signal: stopSignal } = new AbortController();
  await runBackup(toTarget(node), { dir, isOnce: true, stopSignal, report: (event) => events.push(event), ...options });
  return events;
}

/** Backs up a queue that has the job `a` in the snapshot, and `b` and `c` in the entries after it. */
async function backUpQueue() {
  const node = await startNode({ machine: queue, ...createOptions() });
  onTestFinished(node.stop);
  const dir = temporaryDirectory();
  await node.commands.add('a', PATIENT);
  await backUp(node, dir, { machine });
  await node.commands.add('b', PATIENT);
  const afterB = await node.commands.stamp(undefined, PATIENT);
  await node.commands.add('c', PATIENT);
  const events = await backUp(node, dir, { machine });
  return { node, dir, afterB, events, backup: await listBackup(dir) };
}

it('restores a state between two snapshots, which only its machine can start', async () => {
  const { backup, afterB, events } = await backUpQueue();
  expect(events.map(({ type }) => type)).toEqual(['stopped']);
  const verified = await verifyBackup(backup, undefined, machine);
  expect(verified).toMatchObject({ ok: true, needsMachine: false });
  expect(verified.hashes).toBeGreaterThan(0);

  const [dataDir, id, listen] = [temporaryDirectory(), nodeId('7'), `127.0.0.1:${await reservePorts(1)}`];
  const snapshot = await restoreStateAt(backup, afterB.index, machine);
  const nodes = [{ id, url: `http://${listen}`, name: 'node-7', dataDir }];
  await restoreNodes({ snapshot, nodes });
  await expect(startNode({ dataDir, listen })).rejects.toMatchObject(failure('configuration', /"queue".*"kv"/));
  await using restored = await startNode({ machine: queue, dataDir, listen });
  expect([...(await restored.queries.jobs(undefined, PATIENT)).values()]).toEqual(['a', 'b']);
  const stamp = await restored.commands.stamp(undefined, PATIENT);
  expect(stamp.index).toBeGreaterThan(afterB.index + 2 ** 32);
  expect(stamp.now).toBeGreaterThanOrEqual(afterB.now);
});

it('says what needs the machine, and refuses a wrong one', async () => {
  const { node, dir, backup, afterB } = await backUpQueue();
  const needsFile = /"queue".*Without --machine FILE, only its snapshots/;
  expect(await backUp(node, dir)).toContainEqual({ type: 'not-replayed', reason: expect.stringMatching(needsFile) });
  expect(await readBackupContents(backup)).toMatchObject({ machine: 'queue', needsMachine: true });
  expect(await verifyBackup(backup)).toMatchObject({ ok: true, hashes: 0, needsMachine: true });
  await expect(restoreStateAt(backup, afterB.index)).rejects.toMatchObject(failure('unsupported', needsFile));
  const saved = await restoreStateAt(backup, requirePresent(backup.snapshots[0], 'a snapshot').index);

  const isStack = failure('configuration', /"queue".*"stack"/);
  await expect(backUp(node, dir, { machine: otherMachine })).rejects.toMatchObject(isStack);
  await expect(verifyBackup(backup, undefined, otherMachine)).rejects.toMatchObject(isStack);
  await expect(restoreStateAt(backup, afterB.index, otherMachine)).rejects.toMatchObject(isStack);
  const isKv = failure('configuration', /"queue".*"kv"/);
  await expect(restoreStateAt(backup, afterB.index, getBuiltInType('kv'))).rejects.toMatchObject(isKv);
  await expect(restoreStateAt(backup, afterB.index, changedMachine)).rejects.toMatchObject(
    failure('damaged', /does not reproduce the state that a node had.*--machine may differ/),
  );

  await using store = await startNode(createOptions());
  const before = await listBackup(dir);
  await expect(backUp(store, dir)).rejects.toMatchObject(isKv);
  expect(await listBackup(dir)).toEqual(before);
  const keys = await fetchLiveState(toTarget(store), PATIENT.timeoutMs);
  expect(() => compareKeys(saved, keys, '')).toThrow(/"queue".*"kv"/);
  expect(() => compareKeys(keys, saved, '')).toThrow(/"kv".*"queue"/);
});

it('refuses a plain machine that cannot load the snapshot', async () => {
  await using store = await startNode(createOptions());
  const dir = temporaryDirectory();
  await backUp(store, dir);
  const restore = () => {
    throw new SyntaxError('not a list of accounts');
  };
  const bank = { ...machine, name: 'custom', create: () => ({ ...getBuiltInType('echo').create(), restore }) };
  await expect(verifyBackup(await listBackup(dir), undefined, bank)).rejects.toMatchObject(
    failure('configuration', /cannot load the snapshot of the key-value store.*not a list of accounts/),
  );
});

it('compares a state that is too large for the hashes of a node with a later snapshot', async () => {
  const node = await startNode({ machine: queue, ...createOptions() });
  onTestFinished(node.stop);
  const [dir, laterDir] = [temporaryDirectory(), temporaryDirectory()];
  for (const job of 'abcdefghijklmn') await node.commands.add(job.repeat(1_000_000), PATIENT);
  await backUp(node, dir);
  await node.commands.add('c', PATIENT);
  await backUp(node, laterDir);
  await backUp(node, dir);
  const { path } = requirePresent((await listBackup(laterDir)).snapshots[0], 'a snapshot');
  copyFileSync(path, path.replace(laterDir, dir));
  const backup = await listBackup(dir);
  expect(await verifyBackup(backup, undefined, machine)).toMatchObject({ ok: true, hashes: 1 });
  expect(await verifyBackup(backup, undefined, changedMachine)).toMatchObject({ ok: false });
});

it('saves the entries of a command that its version of the machine lacks, and then fails', async () => {
  const [options, dir] = [createOptions(), temporaryDirectory()];
  {
    await using node = await startNode({ machine: queue, ...options });
    await node.commands.add('a', PATIENT);
    await backUp(node, dir, { machine });
  }
  await using node = await startNode({ machine: queueWithClear, ...options });
  await node.commands.clear(undefined, PATIENT);
  const events: BackupEvent[] = [];
  await expect(backUp(node, dir, { machine, report: (event) => events.push(event) })).rejects.toMatchObject(
    failure('configuration', /lacks a command.*clear/),
  );
  expect(events.map(({ type }) => type)).toEqual(['not-replayed', 'stopped']);
});

it('does not recover from the directories of two machines', async () => {
  const directory = temporaryDirectory();
  const survivors = [];
  for (const name of ['queue', 'stack']) {
    const options = { ...createOptions(), dataDir: join(directory, name), clusterId: 'same' };
    await (
      await startNode({ machine: defineMachine({ name, state: () => ({}), commands: { a() {} } }), ...options })
    ).stop();
    survivors.push({ name: `${name}-data`, directory: options.dataDir });
  }
  await expect(planRecovery(survivors)).rejects.toMatchObject(failure('configuration', /"stack".*"queue"/));
  await expect(planRecovery(survivors.slice(1), 'kv')).rejects.toMatchObject(failure('configuration', /"stack".*"kv"/));
});
