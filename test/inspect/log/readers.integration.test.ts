// Every reader of native logs, and a starting node, must give the same verdict.

import { readdirSync, readFileSync } from 'node:fs';
import { open, rename } from 'node:fs/promises';
import { basename, join } from 'node:path';
import * as fc from 'fast-check';
import { expect, it, vi } from 'vitest';
import { createLogSource } from '../../../src/inspect/log/create-source.ts';
import { locateLog } from '../../../src/inspect/log/locate.ts';
import type { SegmentItem } from '../../../src/inspect/log/log-file.ts';
import { verifyLog } from '../../../src/inspect/log/verify.ts';
import { planRepair } from '../../../src/inspect/tools/repair/plan.ts';
import { surveyLog } from '../../../src/inspect/tools/repair/survey.ts';
import { concatBytes, encodeUtf8 } from '../../../src/lib/bytes.ts';
import { toRaftError } from '../../../src/lib/errors.ts';
import type { Problem } from '../../../src/logfmt/damage.ts';
import { encodeFrames } from '../../../src/logfmt/frame.ts';
import { encodeIdentity, IDENTITY_FORMAT_VERSION } from '../../../src/logfmt/identity.ts';
import { encodeCommitHint, encodeHardState } from '../../../src/logfmt/records.ts';
import { encodeSnapshot } from '../../../src/logfmt/snapshot.ts';
import { createServer } from '../../../src/node/create-server.ts';
import { LocalHub } from '../../../src/node/local-hub.ts';
import { readSurvivor } from '../../../src/operate/recovery/read-survivor.ts';
import { INDEX_ZERO, logIndex, nodeId, term } from '../../../src/raft/model/brands.ts';
import { createConfiguration } from '../../../src/raft/model/configuration.ts';
import { openStorage } from '../../../src/raft/storage/open-storage.ts';
import { FakeDisk } from '../../../src/testing/sim/world/disk.ts';
import { entriesOf, hardStateOf } from '../../raft/storage/workload.ts';
import { SEED, scaled } from '../../support/scale.ts';
import { collect, segmentName, TempDir } from '../temp-dir.ts';

type Verdict = 'harmless' | 'suspect' | 'fatal';
/** A number stands for the segment with that first index. */
type Files = Readonly<Record<string, Uint8Array>>;

/** Each frame has 100 bytes. */
const frames = (from: number, to: number, inTerm = 2) =>
  encodeFrames(entriesOf({ from, count: to - from + 1, term: inTerm, bytes: 76 }));
const flip = (bytes: Uint8Array, offset: number, mask = 1) =>
  bytes.map((byte, i) => (i === offset ? byte ^ mask : byte));
const preallocate = (bytes: Uint8Array) => concatBytes([bytes, new Uint8Array(4096)]);

function snapshotAt(index: number, suffix: string): Files {
  const voters = [{ id: nodeId('1'), url: null, incarnation: null }];
  const configuration = { index: INDEX_ZERO, configuration: createConfiguration({ voters }) };
  const info = { clusterId: 'a', index: logIndex(index), term: term(2), timeMs: null, configuration };
  return { [`snapshots/${String(index).padStart(20, '0')}.${suffix}`]: concatBytes([...encodeSnapshot(info, [])]) };
}

/** Entries up to 5 are committed. */
async function writeNode(dir: TempDir, files: Files, voters = ['1', '2', '3']): Promise<Map<string, Uint8Array>> {
  const peers = voters.map((id) => ({ id: nodeId(id), url: 'local:' }));
  const identity = { clusterId: 'a', id: nodeId('1'), name: '1', incarnation: 'i', peers };
  const all = new Map([
    ['node.json', encodeIdentity({ ...identity, formatVersion: IDENTITY_FORMAT_VERSION })],
    ['state', encodeHardState({ ...hardStateOf(2), startCount: 1 })],
    ['commit', encodeCommitHint(logIndex(5))],
    ...Object.entries(files).map(([name, bytes]) => [Number(name) ? segmentName(Number(name)) : name, bytes] as const),
  ]);
  for (const [name, bytes] of all) await dir.write(name, bytes);
  return all;
}

async function startNode(files: Map<string, Uint8Array>): Promise<Verdict> {
  const options = { directory: '.', identity: { id: nodeId('1'), incarnation: '' }, blankDirectory: 'refuse' } as const;
  try {
    const { store, recovered } = await openStorage(new FakeDisk({ seed: 1, files }).mount(), options);
    await store.close();
    return recovered.hardState.abstainThrough > 0 ? 'suspect' : 'harmless';
  } catch (error) {
    expect(toRaftError(error).code).toBe('damaged');
    return 'fatal';
  }
}

const listProblems = (items: readonly SegmentItem[]) =>
  items.flatMap(({ item }) => (item.type === 'problem' ? item.problem : []));

function summarize(problems: readonly Problem[]) {
  const fatal = problems.flatMap(({ fatal, kind, offset }) => (fatal ? `${kind} ${offset}` : []));
  const verdict = fatal.length > 0 ? 'fatal' : problems.some(({ isSuspect }) => isSuspect) ? 'suspect' : 'harmless';
  return { verdict, fatal, bits: problems.flatMap(({ frame }) => frame?.flippedBit ?? []) };
}

/** Returns what `verify` finds, and fails unless the other readers agree. */
async function askAllReaders(path: string) {
  const location = await locateLog(path);
  const source = createLogSource(location);
  const [indexer, tailer] = [source.createIndexer(), source.createTailer()];
  await indexer.update();
  const rows = Array.from({ length: indexer.rows.rowCount }, (_, i) => indexer.rows.getRow(i));
  const events = [];
  for (let poll = 0; poll < 2 + location.segments.length; poll++) events.push(...(await collect(tailer.poll())));
  const reports = (await collect(source.verify())).filter((report) => 'problems' in report);
  const problems = reports.flatMap((report) => report.problems);
  const fatal = problems.flatMap(({ fatal, problem, offset }) => (fatal ? `${problem} ${offset}` : []));
  const verified = {
    verdict: fatal.length > 0 ? 'fatal' : reports.some(({ suspectTail }) => suspectTail) ? 'suspect' : 'harmless',
    fatal,
    bits: problems.flatMap(({ flippedBit }) => flippedBit ?? []),
  };
  expect({
    print: summarize(listProblems(await collect(source.read()))),
    viewer: summarize(rows.filter((row) => row.type === 'damage')),
    follow: summarize(listProblems(events.filter((event) => event.type === 'item'))),
  }).toEqual({ print: verified, viewer: verified, follow: verified });
  return { ...verified, ok: reports.every(({ ok }) => ok) };
}

it.each<[string, Files, Verdict]>([
  ['preallocated zeros', { 1: preallocate(frames(1, 5)) }, 'harmless'],
  ['a torn write', { 1: frames(1, 6).subarray(0, 550) }, 'harmless'],
  ['a lost sector before intact frames', { 1: frames(1, 20).fill(0, 1024, 1536) }, 'harmless'],
  ['a compacted start', { 4: frames(4, 5), ...snapshotAt(3, 'snapshot') }, 'harmless'],
  ['an install that has deleted nothing', { 1: flip(frames(1, 5), 250), ...snapshotAt(9, 'installing') }, 'harmless'],
  ['an install that has deleted a segment', { 4: frames(4, 5), ...snapshotAt(9, 'installing') }, 'harmless'],
  ['an install that has deleted the log', { 'log/x': frames(1, 0), ...snapshotAt(9, 'installing') }, 'harmless'],
  ['an install that has begun a new log', { 10: frames(1, 0), ...snapshotAt(9, 'installing') }, 'harmless'],
  ['a flipped bit in the last entry', { 1: preallocate(flip(frames(1, 6), 550)) }, 'suspect'],
  ['a flipped bit in the last size', { 1: flip(frames(1, 6), 521) }, 'suspect'],
  ['a wrong byte in the last entry', { 1: flip(frames(1, 6), 550, 0xff) }, 'suspect'],
  ['two flipped bits in the middle', { 1: flip(flip(frames(1, 5), 150), 321) }, 'fatal'],
  ['a flipped bit in the last committed entry', { 1: flip(frames(1, 5), 450) }, 'fatal'],
  ['a flipped bit at the end of an earlier segment', { 1: flip(frames(1, 3), 250), 4: frames(4, 5) }, 'fatal'],
  ['zeros in an earlier segment', { 1: preallocate(frames(1, 3)), 4: frames(4, 5) }, 'fatal'],
  ['a torn, committed entry', { 1: frames(1, 5).subarray(0, 450) }, 'fatal'],
  ['lost committed entries', { 1: frames(1, 3) }, 'fatal'],
  ['zeroed committed entries', { 1: preallocate(frames(1, 3)) }, 'fatal'],
  ['an emptied log', { 1: frames(1, 0) }, 'fatal'],
  ['garbage at the end', { 1: concatBytes([frames(1, 5), encodeUtf8('garbage '.repeat(9))]) }, 'fatal'],
  ['a repeated entry', { 1: concatBytes([frames(1, 3), frames(3, 5)]) }, 'fatal'],
  ['a falling term', { 1: frames(1, 3), 4: frames(4, 5, 1) }, 'fatal'],
  ['a lost first segment', { 3: frames(3, 5) }, 'fatal'],
  ['a lost middle segment', { 1: frames(1, 2), 4: frames(4, 5) }, 'fatal'],
  ['a lost segment before an empty one', { 1: frames(1, 5), 9: frames(1, 0) }, 'fatal'],
  ['a misnamed segment', { 1: frames(1, 3), 5: frames(4, 5) }, 'fatal'],
])('all agree on %s', async (_, files, verdict) => {
  await using dir = await TempDir.make();
  const starts = verdict !== 'fatal';
  expect(await startNode(await writeNode(dir, files))).toBe(verdict);
  expect(await askAllReaders(dir.path)).toMatchObject({ verdict, ok: starts });
  expect((await planRepair(await surveyLog(await locateLog(dir.path)), undefined)).verdict === 'whole').toBe(starts);
  expect((await readSurvivor('node', dir.path)).damage === undefined).toBe(starts);
});

it('during an install, a named segment can be followed, and verify keeps up with the rename', async () => {
  await using dir = await TempDir.make();
  await writeNode(dir, { 1: frames(1, 5), ...snapshotAt(3, 'snapshot'), ...snapshotAt(9, 'installing') });
  const tailer = createLogSource(await locateLog(join(dir.path, segmentName(1)))).createTailer();
  expect(await collect(tailer.poll())).toHaveLength(5);

  const reports = createLogSource(await locateLog(dir.path)).verify();
  await reports.next();
  const stem = join(dir.path, 'snapshots', '9'.padStart(20, '0'));
  await rename(`${stem}.installing`, `${stem}.snapshot`);
  expect(await collect(reports)).toMatchObject([{ snapshotOf: '9', ok: true }, { ok: true }]);
});

it('no other code scans a log', () => {
  const source = join(import.meta.dirname, '../../../src');
  const paths = readdirSync(source, { recursive: true, encoding: 'utf8' }).filter((path) => path.endsWith('.ts'));
  const users = paths.filter((path) => /\bscanLog\(/.test(readFileSync(join(source, path), 'utf8')));
  // The first is the node's, and the last only recognizes the format.
  expect(users.map((path) => basename(path)).sort()).toEqual([
    'scan-log.ts',
    'scan-segment.ts',
    'scan.ts',
    'unpack.ts',
  ]);
});

it('verify fails, as the node does, if the log ends before the snapshot', async () => {
  await using dir = await TempDir.make();
  expect(await startNode(await writeNode(dir, { 1: frames(1, 5), ...snapshotAt(9, 'snapshot') }))).toBe('fatal');
  expect(await collect(createLogSource(await locateLog(dir.path)).verify())).toMatchObject([
    { ok: true },
    { ok: false },
  ]);
});

it('verify fails, as the node does, if the only voter has a suspect tail', async () => {
  await using dir = await TempDir.make();
  await writeNode(dir, { 1: flip(frames(1, 6), 550) }, ['1']);
  expect(await askAllReaders(dir.path)).toMatchObject({ verdict: 'suspect', ok: false });
  const server = createServer({ id: '1', dataDir: dir.path, apply: () => new Uint8Array() });
  new LocalHub().connect(server);
  await expect(server.start()).rejects.toThrow('no other voter');
});

it.each<[string, Uint8Array, Verdict, boolean]>([
  ['a torn write', frames(1, 3).subarray(0, 290), 'harmless', true],
  ['a frame whose last bytes are still zeros', preallocate(frames(1, 3).subarray(0, 290)), 'suspect', true],
  ['a flipped bit before zeros', preallocate(flip(frames(1, 3), 250)), 'fatal', false],
  ['a complete frame with a wrong byte', flip(frames(1, 3), 250, 0xff), 'fatal', false],
])('a file outside a data directory ends in %s', async (_, bytes, verdict, ok) => {
  await using dir = await TempDir.make();
  expect(await askAllReaders(await dir.write('log/node1.log', bytes))).toMatchObject({ verdict, ok });
});

it('any one flipped bit is found by every reader, at its place', async () => {
  await using dir = await TempDir.make();
  const command = fc.oneof(
    fc.uint8Array({ minLength: 1, maxLength: 60 }),
    fc.integer({ min: 1, max: 1500 }).map((n) => new Uint8Array(n)),
  );
  const place = fc.record({
    frame: fc.nat(),
    byte: fc.oneof(fc.nat(23), fc.nat()),
    bit: fc.nat(7),
    hasZeros: fc.boolean(),
  });
  const FIELDS = Object.entries({ crc: 4, term: 8, index: 8, size: 4 }).flatMap(([name, n]) => Array(n).fill(name));
  await fc.assert(
    fc.property(
      fc.array(command, { minLength: 1, maxLength: 4 }),
      place,
      async (commands, { frame, byte, bit, hasZeros }) => {
        const entries = commands.map((each, i) => ({ index: logIndex(i + 1), term: term(1), command: each }));
        const [start = 0, end = 0] = [0, 1].map(
          (n) => encodeFrames(entries.slice(0, (frame % entries.length) + n)).length,
        );
        const offset = start + (byte % (end - start));
        const bytes = flip(encodeFrames(entries), offset, 1 << bit);
        const bits = [{ offset, bit, field: FIELDS[offset - start] ?? 'command' }];
        expect(await askAllReaders(await dir.write('a.log', hasZeros ? preallocate(bytes) : bytes))).toMatchObject({
          ok: false,
          bits,
        });
      },
    ),
    { seed: SEED, numRuns: scaled(150, 3_000) },
  );
}, 600_000);

it('a flipped bit is also found after earlier damage', async () => {
  await using dir = await TempDir.make();
  const { bits } = await askAllReaders(await dir.write('a.log', flip(flip(frames(1, 5), 150), 321)));
  expect(bits).toMatchObject([{ offset: 150 }, { offset: 321, field: 'size' }]);
});

it("a running node's unfinished frame is no suspect tail, and following goes on where it is replaced", async () => {
  await using dir = await TempDir.make();
  await writeNode(dir, { 1: preallocate(frames(1, 6).subarray(0, 590)) });
  const location = await locateLog(dir.path);
  expect(await collect(verifyLog(location, { writerStatus: 'running' }))).toMatchObject([{ problems: [], ok: true }]);
  const tailers = (['running', 'none'] as const).map((writerStatus) =>
    createLogSource(location).createTailer({ writerStatus }),
  );
  const poll = () => Promise.all(tailers.map(async (tailer) => (await collect(tailer.poll())).length));
  expect([await poll(), await poll(), await poll()]).toEqual([
    [5, 5],
    [0, 1],
    [0, 0],
  ]);
  await dir.write(segmentName(1), frames(1, 7));
  expect(await poll()).toEqual([2, 2]);
});

it('the viewer reads a frame again if a read missed it, but saw the next one', async () => {
  await using dir = await TempDir.make();
  await using file = await open(await dir.write(segmentName(1), preallocate(frames(1, 5))));
  const indexer = createLogSource(await locateLog(dir.path)).createIndexer({ writerStatus: 'running' });
  const prototype = Object.getPrototypeOf(file);
  const { read } = prototype;
  using _ = vi.spyOn(prototype, 'read').mockImplementationOnce(async function (this: unknown, ...args) {
    const result = await read.apply(this, args);
    result.buffer.fill(0, 300, 400);
    return result;
  });
  await indexer.update();
  expect([indexer.rows.entryCount, indexer.rows.damageCount]).toEqual([5, 0]);
});
