import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { copyFileSync, existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { basename, join } from 'node:path';
import type { Host } from './host.ts';
import {
  FIRST_PORT,
  fetchStatus,
  formatPeers,
  formatUrl,
  launchNode,
  requireReady,
  requireRefusal,
  startMembers,
  startNode,
  stopNodes,
  TIMING,
  waitForStart,
} from './nodes.ts';
import { requireWrites, type Workload, type Writes } from './workload.ts';

/** Gets its own copy of what a cut left, with no node running, and the writes that were acknowledged before the cut. */
export type Check = (host: Host, writes: Writes) => Promise<void>;

export interface Run {
  readonly host: Host;
  readonly workload: Workload;
  /** Adds a cut at this point. */
  cut(after: string, checks: readonly Check[]): void;
}

export interface Scenario {
  /** All that this writes is synced. */
  prepare?(run: Run): Promise<unknown>;
  act(run: Run): Promise<unknown>;
  /** The calls of `act` that a cut may follow. One cut always follows its end. */
  readonly calls?: RegExp;
  readonly checks: readonly Check[];
  /** Replaces `checks` for the cuts before the end. */
  readonly ifInterrupted?: readonly Check[];
}

const ANY = /./;
const PAIR = [1, 2];
const TRIO = [1, 2, 3];
const LARGE_BYTES = 400_000;
const FIRST_SEGMENT = 'log/00000000000000000001.log';
const DAMAGED_DATABASE = join(import.meta.dirname, '../../../examples/etcd/damaged.db');

const BACKUP = `backup backups --once --server ${formatUrl(1)}`;
const CLUSTER_UP = `cluster up -n 3 --dir cluster --base-port ${FIRST_PORT} --detach ${TIMING}`;
const JOIN = `--join ${formatUrl(1)}`;
const RECOVER = 'recover apply n1';
const REJOIN = 'node rejoin --data-dir n3';
const SAVE = `snapshot save saved --server ${formatUrl(1)}`;
const formatRestore = (ids: readonly number[]) => `snapshot restore saved --output restored ${formatPeers(ids)}`;

export const SCENARIOS: Readonly<Record<string, Scenario>> = {
  'first start': { act: startAndWrite, calls: ANY, checks: [restartAlone, createLogCheck('n1')] },

  'start after a power cut': {
    async prepare(run) {
      await startAndWrite(run);
      await run.host.boot(run.host.captureImage());
    },
    act: startAndWrite,
    calls: ANY,
    checks: [restartAlone, createLogCheck('n1')],
  },

  // Has two cuts, because the kernel's own writeback could save unsynced writes just before one of them.
  'small writes': {
    prepare: startAndWrite,
    async act({ workload, cut }) {
      await workload.write();
      cut('some writes', [restartAlone]);
      await workload.write();
    },
    checks: [restartAlone],
  },

  'writes, snapshots and compaction': {
    prepare: startAndWrite,
    act: (run) => writeUntilCompacted(run, [1]),
    calls: ANY,
    checks: [restartAlone, createLogCheck('n1')],
  },

  'full disk': {
    prepare: startAndWrite,
    async act({ host, workload }) {
      host.runShell('i=0; for size in 16M 1M 4K; do while fallocate -l $size filler-$((i += 1)); do :; done; done');
      // The node refuses a write, or exits if it runs out of space first.
      for (
        let i = 0;
        await workload.tryPut(`full-${i}`, 20_000).then(
          (status) => status < 300,
          () => false,
        );
      )
        i++;
    },
    checks: [freeSpaceAndRestart],
  },

  'snapshot install': {
    async prepare(run) {
      await stopThirdNode(run);
      await writeUntilCompacted(run, PAIR);
    },
    act: ({ host, workload }) => Promise.all([startMembers(host, TRIO, [3]), workload.write(20)]),
    calls: /n3\/(snapshots|log)/,
    checks: [restartTrio, createLogCheck('n3')],
  },

  // A restored leader has no log to send, so the new node gets a snapshot.
  join: {
    async prepare(run) {
      await restoreAlone(run);
      run.host.runShell('mv restored/node-1 n1');
      await startNode(run.host, 1);
    },
    act: ({ host, workload }) => startNode(host, 2, JOIN).then(() => workload.write()),
    calls: /n2/,
    checks: [repeatJoin, createLogCheck('n2')],
  },

  'start on a copy of a restored directory': {
    prepare: restoreAlone,
    async act(run) {
      run.host.runShell('cp -R --reflink=never restored/node-1 n1; rm -r restored');
      await startAndWrite(run);
    },
    checks: [restartAlone, createLogCheck('n1')],
  },

  'snapshot restore': {
    prepare: saveSnapshot,
    act: ({ host }) => host.run(formatRestore(PAIR)),
    calls: ANY,
    checks: [startRestored],
    ifInterrupted: [createRepetition(formatRestore(PAIR), startRestored), startHalfRestored],
  },

  'cluster up': {
    act: ({ host, workload }) => host.run(CLUSTER_UP).then(() => workload.write()),
    calls: ANY,
    checks: [restartCluster],
  },

  'cluster up --restore': {
    prepare: saveSnapshot,
    act: ({ host }) => host.run(`${CLUSTER_UP} --restore saved`),
    calls: ANY,
    checks: [restartCluster],
    ifInterrupted: [repeatClusterRestore, startHalfRestoredCluster],
  },

  // Either node of a pair has every acknowledged write, and is no majority.
  'recover apply': {
    async prepare({ host, workload }) {
      const nodes = await startMembers(host, PAIR);
      await workload.write();
      await stopNodes(nodes);
    },
    act: ({ host }) => host.run(RECOVER),
    calls: ANY,
    checks: [startRecovered, createLogCheck('n1')],
    ifInterrupted: [createRepetition(RECOVER, startRecovered), startHalfRecovered],
  },

  'node rejoin': {
    prepare: stopThirdNode,
    act: ({ host, workload }) => requireReady(3, host.start(REJOIN)).then(() => workload.write()),
    calls: /n3/,
    checks: [restartTrio],
    ifInterrupted: [repeatRejoin, startHalfRejoined],
  },

  'rebuild of a damaged node': {
    async prepare(run) {
      await stopThirdNode(run);
      damageLog(run.host, 'n3');
    },
    act: ({ host, workload }) => requireReady(3, launchNode(host, 3, formatPeers(TRIO))).then(() => workload.write()),
    calls: /n3/,
    checks: [restartTrio],
    ifInterrupted: [repeatRebuild],
  },

  backup: {
    prepare: startAndWrite,
    async act({ host, workload }) {
      await host.run(BACKUP);
      await workload.write();
      await host.run(BACKUP);
    },
    calls: /backups/,
    checks: [continueBackup],
  },

  'commands that write files': {
    async act(run) {
      const { host, cut } = run;
      const runAndCut = async (line: string, output: string) => {
        await host.run(line);
        cut(line, [createFileCheck(join(host.root, output))]);
      };
      await runAndCut('tls init new/parent/tls', 'new');
      await runAndCut('tls issue --node 1 --ca new/parent/tls', 'new');
      await runAndCut('tls renew new/parent/tls --new-ca', 'new');
      const node = await startAndWrite(run);
      await runAndCut(SAVE, 'saved');
      await runAndCut(BACKUP, 'backups');
      await stopNodes([node]);
      await runAndCut(formatRestore(PAIR), 'restored');
      await runAndCut('log export n1 --output exported', 'exported');
      copyFileSync(DAMAGED_DATABASE, join(host.root, 'damaged.db'));
      await runAndCut('log salvage damaged.db --output salvaged', 'salvaged');
      host.runShell('cp -a n1 intact');
      damageLog(host, 'n1');
      await runAndCut('log repair n1 --from intact --apply', 'n1');
      await runAndCut(`${RECOVER} --force`, 'n1');
    },
    checks: [restartAlone],
  },
};

// Steps

async function startAndWrite({ host, workload }: Run) {
  const node = await startNode(host, 1);
  await workload.write();
  return node;
}

async function writeUntilCompacted({ host, workload }: Run, ids: readonly number[]): Promise<void> {
  const hasFirstSegment = (id: number) => existsSync(join(host.root, `n${id}`, FIRST_SEGMENT));
  while (ids.some(hasFirstSegment)) await workload.write(1, LARGE_BYTES);
  await workload.write();
}

async function saveSnapshot(run: Run): Promise<void> {
  const node = await startAndWrite(run);
  await run.host.run(SAVE);
  await stopNodes([node]);
  run.host.runShell('rm -r n1');
}

async function restoreAlone(run: Run): Promise<void> {
  await saveSnapshot(run);
  await run.host.run(formatRestore([1]));
}

async function stopThirdNode({ host, workload }: Run): Promise<void> {
  const nodes = await startMembers(host, TRIO);
  await workload.write();
  await requireWrites(workload.acknowledged, 3);
  await stopNodes(nodes.slice(2));
  await workload.write();
}

function damageLog(host: Host, dataDir: string): void {
  host.runShell(`printf XXXX | dd of=${dataDir}/${FIRST_SEGMENT} bs=1 seek=700 conv=notrunc; sync --file-system .`);
}

// Checks

async function restartAlone(host: Host, writes: Writes): Promise<void> {
  await startNode(host, 1);
  await requireWrites(writes);
}

async function freeSpaceAndRestart(host: Host, writes: Writes): Promise<void> {
  host.runShell('rm -f filler-*; sync --file-system .');
  await restartAlone(host, writes);
}

async function restartTrio(host: Host, writes: Writes): Promise<void> {
  await startMembers(host, TRIO);
  await requireWrites(writes, 3);
}

async function restartCluster(host: Host, writes: Writes): Promise<void> {
  await host.run(CLUSTER_UP);
  for (const id of TRIO) await requireWrites(writes, id);
}

async function repeatJoin(host: Host, writes: Writes): Promise<void> {
  await Promise.all([startNode(host, 1), startNode(host, 2, JOIN)]);
  await requireWrites(writes, 2);
}

async function startRestored(host: Host, writes: Writes): Promise<void> {
  await Promise.all(PAIR.map((id) => startNode(host, id, '', `restored/node-${id}`)));
  for (const id of PAIR) await requireWrites(writes, id);
}

async function startHalfRestored(host: Host, writes: Writes): Promise<void> {
  for (const id of PAIR) {
    const dataDir = `restored/node-${id}`;
    if (!hasData(join(host.root, dataDir))) continue;
    if ((await waitForStart(id, launchNode(host, id, '', dataDir), '/raft/status')) === 'started')
      await requireEntries(id, writes);
  }
}

async function repeatClusterRestore(host: Host, writes: Writes): Promise<void> {
  // The command refuses to overwrite a cluster that it had restored before the cut.
  await host.run(`${CLUSTER_UP} --restore saved`).catch(() => host.run(CLUSTER_UP));
  for (const id of TRIO) await requireWrites(writes, id);
}

async function startHalfRestoredCluster(host: Host, writes: Writes): Promise<void> {
  if (!hasData(join(host.root, 'cluster'))) return;
  const command = host.start(CLUSTER_UP);
  await command.closed;
  await (command.process.exitCode === 0 ? requireWrites(writes) : requireRefusal(command));
}

async function startRecovered(host: Host, writes: Writes): Promise<void> {
  const node = launchNode(host, 1, formatPeers(PAIR));
  assert((await waitForStart(1, node, '/raft/status')) === 'started', node.describe());
  assert((await fetchStatus(1)).members.length === 1, 'Node 1 is not the only member of its cluster');
  await requireWrites(writes);
}

async function startHalfRecovered(host: Host, writes: Writes): Promise<void> {
  const node = launchNode(host, 1, `--keep-damaged ${formatPeers(PAIR)}`);
  if ((await waitForStart(1, node, '/raft/status')) === 'refused') return;
  await requireEntries(1, writes);
  const isInOldCluster = (await fetchStatus(1)).members.length > 1;
  if (isInOldCluster) await startMembers(host, PAIR, [2]);
  await requireWrites(writes);
}

async function repeatRejoin(host: Host, writes: Writes): Promise<void> {
  await startMembers(host, TRIO, PAIR);
  await requireReady(3, host.start(REJOIN));
  await requireWrites(writes, 3);
}

async function startHalfRejoined(host: Host, writes: Writes): Promise<void> {
  await startMembers(host, TRIO, PAIR);
  const node = launchNode(host, 3, `--auto-join ${formatPeers(TRIO)}`);
  if ((await waitForStart(3, node)) === 'started') await requireWrites(writes, 3);
}

async function repeatRebuild(host: Host, writes: Writes): Promise<void> {
  await startMembers(host, TRIO, PAIR);
  await requireReady(3, launchNode(host, 3, formatPeers(TRIO)));
  await requireWrites(writes, 3);
}

async function continueBackup(host: Host): Promise<void> {
  await startNode(host, 1);
  await host.run(BACKUP);
  await host.run('backup verify backups');
}

/** Only `check` decides, because a command may refuse to repeat work that it had finished before the cut. */
function createRepetition(line: string, check: Check): Check {
  return async function repeatCommand(host, writes) {
    const command = host.start(line);
    await command.closed;
    await check(host, writes).catch((error) => assert.fail(`${error}, after ${command.describe()}`));
  };
}

function createLogCheck(dataDir: string): Check {
  return async function verifyLog(host) {
    if (listFiles(join(host.root, dataDir, 'log')).length > 0) await host.run(`log verify ${dataDir}`);
  };
}

/** Returns a check that the files in `path` are as they are now. */
function createFileCheck(path: string): Check {
  const expected = listFiles(path).map((file) => ({ file, hash: hashFile(file) }));
  assert(expected.length > 0, `${path} has no files`);
  return async function compareFiles() {
    const lost = expected.filter(({ file, hash }) => !existsSync(file) || hashFile(file) !== hash);
    assert(lost.length === 0, `Missing or different: ${lost.map(({ file }) => file).join(', ')}`);
  };
}

/** Checks that a node is not empty, without the peers from which it could copy the data. */
async function requireEntries(id: number, writes: Writes): Promise<void> {
  const { lastIndex } = await fetchStatus(id);
  assert(Number(lastIndex) >= writes.size, `Node ${id} started with ${lastIndex} entries for ${writes.size} keys`);
}

/** Until a restore has written one of these files, its directory is as good as new, and may start empty. */
function hasData(directory: string): boolean {
  return listFiles(directory).some((file) => /^(cluster|node)\.json$|\.snap/.test(basename(file)));
}

function listFiles(path: string): readonly string[] {
  if (!existsSync(path)) return [];
  return statSync(path).isDirectory() ? readdirSync(path).flatMap((name) => listFiles(join(path, name))) : [path];
}

/** Ignores zeros at the end, because a log may regain the space that was preallocated for it. */
function hashFile(file: string): string {
  const bytes = readFileSync(file);
  return createHash('sha256')
    .update(bytes.subarray(0, bytes.findLastIndex(Boolean) + 1))
    .digest('hex');
}
