import { cpSync, mkdtempSync, rmSync, truncateSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { ValueCache } from '../../../src/foreign/etcd/store/value-cache.ts';
import { locateRevisions } from '../../../src/foreign/etcd/system.ts';
import { readStateFileKeys } from '../../../src/foreign/open/state-file.ts';
import { createLogSource } from '../../../src/inspect/log/create-source.ts';
import { throwIfHeapIsFull } from '../../../src/inspect/log/foreign/bounded-memory.ts';
import type { LogLocation } from '../../../src/inspect/log/locate.ts';
import type { ChangeHistoryRequest, ReplaySource } from '../../../src/inspect/log/replay/log-replay.ts';
import { readStateAt } from '../../../src/inspect/log/replay/read-state.ts';
import type { KeyState } from '../../../src/inspect/model/key-state.ts';
import { locateAnyLog } from '../../../src/inspect/open/locate-any.ts';
import { bisectLog, compileBisectCondition } from '../../../src/inspect/tools/history/bisect.ts';
import { bisectLargeLog } from '../../../src/inspect/tools/history/bisect-large.ts';
import { CACHED_VALUE_BYTES_MAX } from '../../../src/lib/limits.ts';
import { unpackFixture } from '../support/fixtures.ts';

const needsValue = () => true;
const listValues = (items: KeyState['items']) =>
  [...items].map(({ key, value }) => `${key} ${Buffer.from(value).toString('hex')}`);

let directory: string;

beforeAll(() => {
  directory = mkdtempSync(join(tmpdir(), 'raft-memory-'));
  unpackFixture('etcd/purged-history.tar.br', directory);
});

afterAll(() => rmSync(directory, { recursive: true }));

describe('a state with more values than the cache holds', () => {
  const readFile = async (member: string) =>
    (await readStateFileKeys(join(member, 'member/snap/db'), needsValue)) as KeyState;
  const readRevisions = (member: string) =>
    readStateAt(locateRevisions(join(member, 'member/snap/db'), 'db'), { needsValue });
  const readAt = (query: object) => async (member: string) =>
    await readStateAt(await locateAnyLog(member), { needsValue, ...query });
  const findDatabase = async (member: string) => [join(member, 'member/snap/db')];
  const findLogFiles = async (member: string) => (await locateAnyLog(member)).segments.map(({ path }) => path);

  it.each([
    ['a database', readFile, findDatabase],
    ['the revisions of a database', readRevisions, findDatabase],
    ['an old revision', readAt({ revision: 4_522 }), findDatabase],
    ['a replay of the log', readAt({ at: 6_000n }), findLogFiles],
  ])('leaves the values of %s in their file', async (name, read, findFiles) => {
    const member = join(directory, name);
    cpSync(join(directory, 'm1'), member, { recursive: true });
    const expected = listValues((await read(member)).items);
    // The fixture is small, so the cache is made to hold a single value.
    const { admit } = ValueCache.prototype;
    onTestFinished(() => {
      ValueCache.prototype.admit = admit;
    });
    let lastKey: Parameters<typeof admit>[0] | undefined;
    ValueCache.prototype.admit = (key) => {
      lastKey?.release();
      lastKey = key;
    };
    const items = [...(await read(member)).items];
    expect(listValues(items)).toEqual(expected);
    for (const path of await findFiles(member)) truncateSync(path);
    expect(() => listValues(items)).toThrow('changed while it was being read');
  });

  it('releases the oldest values, and keeps the newest', () => {
    const value = new Uint8Array(CACHED_VALUE_BYTES_MAX / 2 + 1);
    const reread = vi.fn(() => value);
    const cache = new ValueCache();
    const [oldest, , newest] = [10, 20, 30].map((offset) => {
      cache.origin = { bytes: value, offset, reread };
      return cache.adopt({ value, createRevision: 1, modRevision: 1, version: 1, lease: 0n }, value);
    });
    expect([newest?.value.length, oldest?.value.length]).toEqual([value.length, value.length]);
    expect(reread.mock.calls).toEqual([[10, value.length, expect.any(Number)]]);
  });

  it('is refused before the old space is full, whatever the size of the young space', () => {
    onTestFinished(() => void vi.unstubAllEnvs());
    expect(() => throwIfHeapIsFull()).not.toThrow();
    vi.stubEnv('NODE_OPTIONS', '--max-old-space-size=4096 --max_old_space_size=8');
    expect(() => throwIfHeapIsFull()).toThrow('the 8 MB');
  });
});

describe('the bisection of a large etcd', () => {
  let backup: LogLocation;
  let longValues: { key: string; length: number }[];

  beforeAll(async () => {
    backup = locateRevisions(join(directory, 'backup-1.db'), 'backup-1.db');
    longValues = [...(await readStateAt(backup, { needsValue })).items]
      .filter(({ value }) => value.length > 128)
      .toSorted((a, b) => (b.revision ?? 0) - (a.revision ?? 0))
      .map(({ key, value }) => ({ key, length: value.length }));
  });

  it.each([
    ['a named key', (key: string, length: number) => `size(state["${key}"]) == ${length}`, false],
    ['the key of the entry', (_: string, length: number) => `size(state[key]) == ${length}`, true],
    ['only the entry', () => 'op == "put" && size(value) > 128', false],
    ['only whether keys exist', () => 'key in state && size(value) > 128', false],
  ])('has the same result for a condition on %s', async (_, toCondition, readsAllValues) => {
    const [{ key, length } = { key: '', length: 0 }] = longValues;
    const condition = await compileBisectCondition(toCondition(key, length));
    const source = createLogSource(backup);
    const replay = vi.fn<ReplaySource['replay']>((request) => source.replay(request));
    const result = await bisectLargeLog({ replay }, condition, {});
    expect(result.type).toBe('found');
    expect(result).toEqual(await bisectLog(source, condition));
    expect((replay.mock.lastCall?.[0] as ChangeHistoryRequest | undefined)?.needsValue?.('other')).toBe(readsAllValues);
  });

  it('reports the error that a condition throws for the real value, not for its fingerprint', async () => {
    const [{ key } = { key: '' }] = longValues;
    const evaluate: Parameters<typeof bisectLog>[1]['evaluate'] = ({ state }) => {
      const value = state.get(key);
      if (value === undefined) return false;
      throw new Error(`read ${value.length} characters`);
    };
    const condition = { evaluate, stringLiterals: [] };
    const source = createLogSource(backup);
    const expected: unknown = await bisectLog(source, condition).catch((error: unknown) => error);
    await expect(bisectLargeLog(source, condition, {})).rejects.toEqual(expected);
  });
});
