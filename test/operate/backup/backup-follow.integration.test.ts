import { once } from 'node:events';
import { cpSync, existsSync, mkdirSync, readdirSync, renameSync, rmSync, utimesSync } from 'node:fs';
import { createServer, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { dirname, join } from 'node:path';
import { beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { loadSnapshotArgument } from '../../../src/cli/backup/snapshot-argument.ts';
import { Replay } from '../../../src/inspect/log/replay/replay.ts';
import { requirePresent } from '../../../src/lib/assert.ts';
import { toRaftError } from '../../../src/lib/errors.ts';
import { PATHS } from '../../../src/net/http/paths.ts';
import type { RunningNode } from '../../../src/node/open-node.ts';
import { listBackup } from '../../../src/operate/backup/directory.ts';
import type { BackupEvent } from '../../../src/operate/backup/events.ts';
import { readEntriesFile, writeEntriesFile } from '../../../src/operate/backup/files.ts';
import { type BackupOptions, runBackup } from '../../../src/operate/backup/runner.ts';
import { verifyBackup } from '../../../src/operate/backup/verify.ts';
import { nodeId } from '../../../src/raft/model/brands.ts';
import { eventually } from '../../support/eventually.ts';
import { openNode } from '../../support/open-node.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

const DAY_MS = 86_400_000;

/** The address of the cluster. It leads to `current`, so a test can swap the cluster between two requests. */
let url: string;
let current: RunningNode;
/** Is called before each request. If it returns an error code, the request fails with it. */
let intercept: (path: string) => 'compacted' | 'not-found' | undefined;
let dir: string;
let events: BackupEvent[];

beforeEach(async () => {
  const proxy = createServer((incoming, response) => {
    const { url: path = '', method, headers } = incoming;
    const code = intercept(path);
    if (code !== undefined) return void response.writeHead(410).end(JSON.stringify({ error: { code, message: '' } }));
    const forwarded = request(`${current.url}${path}`, { method, headers, agent: false }, (answer) =>
      answer.pipe(response.writeHead(answer.statusCode ?? 0, answer.headers)),
    );
    incoming.pipe(forwarded.on('error', () => response.destroy()));
  }).listen(0, '127.0.0.1');
  onTestFinished(() => void proxy.close().closeAllConnections());
  await once(proxy, 'listening');
  url = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  [dir, events, intercept] = [join(temporaryDirectory(), 'backup'), [], () => undefined];
});

async function start(dataDir = temporaryDirectory()): Promise<RunningNode> {
  const node = await openNode({
    id: nodeId('1'),
    name: 'node1',
    dataDir,
    machine: 'kv',
    electionTimeoutMs: 50,
    heartbeatMs: 10,
    clusterId: undefined,
    peers: [{ id: nodeId('1'), url }],
    advertise: url,
    listen: { host: '127.0.0.1', port: 0 },
    logger: { info: () => {}, warn: () => {} },
  });
  onTestFinished(() => node.stop());
  await eventually('the node is ready', async () => (await fetch(`${node.url}/readyz`)).ok || undefined);
  return node;
}

/** Starts the cluster, and returns a second one from a copy of its directory. Both have the same id and term. */
async function startWithCopy(): Promise<RunningNode> {
  const [original, copy] = [temporaryDirectory(), temporaryDirectory()];
  await (await start(original)).stop();
  cpSync(original, copy, { recursive: true });
  current = await start(original);
  return await start(copy);
}

async function startWithNewCluster(): Promise<RunningNode> {
  current = await start();
  return await start();
}

/** Sets a key for each letter. */
async function put(keys: string, node = current): Promise<void> {
  for (const key of keys) expect((await fetch(`${node.url}/kv/${key}`, { method: 'PUT', body: '1' })).ok).toBe(true);
}

/** Resolves with `ok` or the code of the error. */
function backUp(options: Partial<BackupOptions> = {}): Promise<string> {
  const report = (event: BackupEvent) => void events.push(event);
  return runBackup(
    { servers: [url], localCluster: undefined, credentials: undefined },
    { dir, isOnce: true, stopSignal: new AbortController().signal, report, ...options },
  ).then(
    () => 'ok',
    (error) => toRaftError(error).code,
  );
}

async function follow(): Promise<{ outcome: Promise<string>; stop: () => Promise<string> }> {
  const controller = new AbortController();
  const outcome = backUp({ isOnce: false, stopSignal: controller.signal });
  const stop = () => {
    controller.abort();
    return outcome;
  };
  onTestFinished(async () => void (await stop()));
  await eventually('it follows', () => events.find(({ type }) => type === 'following'));
  return { outcome, stop };
}

async function restoreKeys(): Promise<string> {
  const snapshot = await loadSnapshotArgument(dir, { at: undefined, index: undefined }, () => {});
  return [...new Replay(snapshot).values.keys()].sort().join('');
}

const findFiles = (ending: string) =>
  readdirSync(dir).flatMap((name) => (name.endsWith(ending) ? join(dir, name) : []));

function removeFiles(ending: string): void {
  for (const path of findFiles(ending)) rmSync(path);
}

function ageSnapshots(): void {
  for (const path of findFiles('.snapshot')) utimesSync(path, 0, new Date(Date.now() - 2 * DAY_MS));
}

const verify = async () => await verifyBackup(await listBackup(dir));

describe('a backup has one history', () => {
  it.each([
    ['has passed it', 'wxyz'],
    ['is at the same index', 'xy'],
    ['is behind it', 'x'],
  ])('and refuses a cluster that was rolled back and %s', async (_, keys) => {
    const copy = await startWithCopy();
    await put('ab');
    expect(await backUp()).toBe('ok');
    await put(keys, copy);
    current = copy;

    expect(await backUp()).toBe('configuration');
    expect(await restoreKeys()).toBe('ab');
  });

  it.each([
    ['rolled back', startWithCopy],
    ['set up again', startWithNewCluster],
  ])('if the cluster is %s without an outage, as it seems to a frozen backup', async (_, startOther) => {
    const other = await startOther();
    await put('ab');
    await put('vwxyz', other);
    const { outcome } = await follow();
    current = other;

    expect(await outcome).toBe('configuration');
    expect(await restoreKeys()).toBe('ab');
  });

  it('if the cluster is rolled back right after the first snapshot', async () => {
    const copy = await startWithCopy();
    await put('ab');
    const writtenMs = Date.now();
    await eventually('the clock moves', () => Date.now() > writtenMs || undefined);
    await put('xyz', copy);
    let hasSent = false;
    intercept = (path) => {
      if (hasSent) current = copy;
      hasSent ||= path === PATHS.snapshot;
    };

    expect(await backUp()).toBe('ok');
    expect(await verify()).toMatchObject({ ok: true, snapshots: [expect.any(Number)] });
    expect(await restoreKeys()).toBe('xyz');
  });

  it('if the cluster is rolled back right before a later snapshot', async () => {
    const copy = await startWithCopy();
    await backUp();
    await put('ab');
    await put('xyz', copy);
    ageSnapshots();
    intercept = (path) => {
      if (path === PATHS.snapshot) current = copy;
    };

    expect(await backUp()).toBe('configuration');
    expect(await restoreKeys()).toBe('ab');
  });

  it('and records a gap after a snapshot without an anchor, as 0.2.0 left it', async () => {
    const copy = await startWithCopy();
    await put('a');
    await backUp();
    removeFiles('.anchor');
    await put('bc');
    await put('wxyz', copy);
    const original = current;
    current = copy;
    expect(await backUp()).toBe('configuration');
    current = original;

    expect(await backUp()).toBe('compacted');
    expect(await verify()).toMatchObject({ ok: true, ranges: [{}, {}] });
    expect(await restoreKeys()).toBe('abc');
    // Only the run that leaves a gap fails.
    await put('d');
    expect(await backUp()).toBe('ok');
  });

  it.each(['compacted', 'not-found'] as const)('and takes snapshots if the log is %s', async (code) => {
    current = await start();
    await backUp();
    intercept = (path) => (path.startsWith(PATHS.log) ? code : undefined);
    expect(await backUp()).toBe('ok');
    await put('ab');

    expect(await backUp()).toBe('compacted');
    expect(await verify()).toMatchObject({ ok: true, ranges: [{}, {}] });
    expect(await restoreKeys()).toBe('ab');
  });
});

describe('a backup succeeds only if its last state can be restored', () => {
  beforeEach(async () => {
    current = await start();
    await backUp();
    await put('ab');
  });

  it('and writes nothing where its disk was mounted', async () => {
    const { outcome } = await follow();
    renameSync(dir, `${dir}.unmounted`);
    mkdirSync(dir);
    await put('c');

    expect(await outcome).toBe('no-such-file');
    expect(readdirSync(dir)).toEqual([]);
  });

  it.each(['.snapshot', '.entries.gz'])('and replaces a %s that is lost while it runs', async (ending) => {
    const { stop } = await follow();
    removeFiles(ending);

    expect(await stop()).toBe('ok');
    expect(await restoreKeys()).toBe('ab');
  });

  it('and fetches lost entries again', async () => {
    await backUp();
    const [lost = ''] = findFiles('.entries.gz');
    await put('c');
    await backUp();
    rmSync(lost);

    expect(await backUp()).toBe('ok');
    expect(await verify()).toMatchObject({ ok: true, ranges: [{}] });
  });

  it('and replaces entries that do not lead to the state of the cluster', async () => {
    await backUp();
    const [file] = (await listBackup(dir)).entriesFiles;
    const content = await readEntriesFile(requirePresent(file, 'a file'));
    removeFiles('.entries.gz');
    await writeEntriesFile(dir, { ...content, stateHash: 1 });

    expect(await backUp()).toBe('ok');
    expect(await restoreKeys()).toBe('ab');
  });

  it('and fails if it cannot replace a lost file', async () => {
    const { stop } = await follow();
    await current.stop();
    removeFiles('.snapshot');
    expect(await stop()).toBe('unreachable');
  });
});

it('a backup creates its own directory, but no parents', async () => {
  current = await start();
  dir = join(dir, 'daily');
  expect(await backUp()).toBe('cannot-create');
  expect(existsSync(dirname(dir))).toBe(false);

  mkdirSync(dirname(dir));
  expect(await backUp()).toBe('ok');
});

it('a backup that is cut off says every five minutes since when it has saved nothing', async () => {
  current = await start();
  await follow();
  await current.stop();
  const stoppedAtMs = Date.now();
  const listWaits = () => events.filter((event) => event.type === 'waiting');
  let [skippedMs, requests] = [0, 0];
  for (const clock of [Date, performance]) {
    const read = clock.now.bind(clock);
    const spy = vi.spyOn(clock, 'now').mockImplementation(() => read() + skippedMs);
    onTestFinished(() => spy.mockRestore());
  }
  intercept = (path) => {
    if (path === PATHS.status) requests++;
  };

  for (const [minutes, count] of [
    [1, 1],
    [4, 1],
    [2, 2],
    [5, 3],
  ] as const) {
    skippedMs += minutes * 60_000;
    const before = requests;
    await eventually('it has tried again', () => requests > before + 2 && listWaits().length >= count);
    expect(listWaits()).toHaveLength(count);
  }
  for (const { sinceMs } of listWaits()) expect(Math.abs(sinceMs - stoppedAtMs)).toBeLessThan(30_000);
});

it('a backup deletes old history before it writes', async () => {
  vi.useFakeTimers({ toFake: ['Date'], now: Date.now() - 2 * DAY_MS, shouldAdvanceTime: true });
  onTestFinished(() => void vi.useRealTimers());
  current = await start();
  await backUp();
  await put('a');
  removeFiles('.anchor');
  await backUp();
  vi.useRealTimers();
  ageSnapshots();
  await put('b');
  // Node caches the time in its responses for a second.
  await eventually('the node shows the present', async () => {
    const { headers } = await fetch(`${url}${PATHS.log}`);
    return Date.parse(headers.get('date') ?? '') > Date.now() - DAY_MS || undefined;
  });

  // An entry that the node appended by itself after the last snapshot has a file already, so count only new files.
  const oldFiles = findFiles('.entries.gz');
  const countNewFiles = () => findFiles('.entries.gz').filter((path) => !oldFiles.includes(path)).length;
  const seen: [string, number][] = [];
  await backUp({ keepMs: DAY_MS, report: ({ type }) => seen.push([type, countNewFiles()]) });
  expect(seen).toEqual([
    ['keeping', 0],
    ['deleted', 0],
    ['snapshot', 1],
    ['stopped', 1],
  ]);
  expect(await restoreKeys()).toBe('ab');
});
