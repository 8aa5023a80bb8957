import { join } from 'node:path';
import { expect, it } from 'vitest';
import { EMPTY_KEY } from '../../../../src/foreign/etcd/format/request.ts';
import { EtcdEffectReplay } from '../../../../src/foreign/etcd/store/effects.ts';
import { PartialKeyStore } from '../../../../src/foreign/etcd/store/partial-store.ts';
import { createLogSource } from '../../../../src/inspect/log/create-source.ts';
import { toBinaryKey } from '../../../../src/inspect/model/binary-key.ts';
import type { LogEntry } from '../../../../src/inspect/model/foreign-entry.ts';
import type { ForeignChange, ForeignEffect } from '../../../../src/inspect/model/foreign-replay.ts';
import { locateAnyLog } from '../../../../src/inspect/open/locate-any.ts';
import { decodeUtf8 } from '../../../../src/lib/bytes.ts';

const FIXTURES = join(import.meta.dirname, '../../fixtures/etcd');

async function entriesIn(name: string): Promise<readonly LogEntry[]> {
  const entries: LogEntry[] = [];
  for await (const { item } of createLogSource(await locateAnyLog(join(FIXTURES, name))).read())
    if (item.type === 'entry' && item.isOverwritten !== true) entries.push(item.frame);
  return entries;
}

/** What is said of an entry, and is not so. */
function mistakesIn(told: ForeignEffect, truth: ForeignEffect): readonly string[] {
  const wrong = told.changes.filter((change) => isWrong(change, truth)).map(({ key }) => `${key} is wrong`);
  const missing = truth.changes
    .filter(({ key }) => !told.changes.some((change) => change.isInDeletedRange?.(key) ?? change.key === key))
    .map(({ key }) => `${key} is missing`);
  const isRefused = told.refusal !== undefined && truth.refusal === undefined;
  return [...wrong, ...missing, ...(isRefused ? ['it was not refused'] : [])];
}

function isWrong(
  { key, before, after, isOutcomeUnknown, assumption, isInDeletedRange }: ForeignChange,
  { changes }: ForeignEffect,
): boolean {
  if (isOutcomeUnknown === true || isInDeletedRange !== undefined) return false;
  const real = changes.find((change) => change.key === key);
  if (real === undefined) return assumption === undefined;
  return (before !== null && !isSame(before, real.before)) || !isSame(after, real.after);
}

function isSame(a: Uint8Array | null, b: Uint8Array | null): boolean {
  return (a && decodeUtf8(a)) === (b && decodeUtf8(b));
}

it.each([5, 40, 200, 412, 700, 1000])('without the entries up to %i, nothing false is said', async (last) => {
  const isWanted = () => true;
  const whole = EtcdEffectReplay.create({ isComplete: true, needsValue: isWanted });
  const partial = EtcdEffectReplay.create({ isComplete: false, needsValue: isWanted });
  const mistakes: string[] = [];
  let sureCount = 0;
  for (const entry of await entriesIn('mixed')) {
    const truth = whole.apply(entry);
    if (entry.index <= last) continue;
    const told = partial.apply(entry);
    sureCount += told.changes.filter(
      ({ isOutcomeUnknown, assumption }) => !isOutcomeUnknown && assumption === undefined,
    ).length;
    // The keys on a lease are only known if they were written since.
    if (!entry.foreign?.payload.description.startsWith('revoke lease'))
      mistakes.push(...mistakesIn(told, truth).map((mistake) => `${entry.index}: ${mistake}`));
  }
  expect(mistakes).toEqual([]);
  expect(sureCount).toBeGreaterThan(50);
});

it('only assumes that a compared revision is current after an unconditional put', () => {
  const [store, key] = [new PartialKeyStore(), toBinaryKey(Uint8Array.of(1))];
  const put = (value?: bigint) => {
    store.beginRequest();
    const holds =
      value && store.evaluateCondition({ key, end: EMPTY_KEY, target: 'modRevision', operator: '=', value });
    return [holds, store.put(key, Uint8Array.of(1), 0n).revisionBefore];
  };
  put(10n);
  expect(put(20n)).toEqual([true, 20]);
  put();
  expect(put(30n)).toEqual(['assumed', undefined]);
});

it.each([
  [[6], undefined],
  [[6, 7, 8], 9],
])('confirms a first update only by a revision from within the log, after updates at %j', (seen, expected) => {
  const store = new PartialKeyStore();
  const update = (id: number, revision: number) => {
    const [key, value] = [toBinaryKey(Uint8Array.of(id)), BigInt(revision)];
    store.beginRequest();
    const holds = store.evaluateCondition({ key, end: EMPTY_KEY, target: 'modRevision', operator: '=', value });
    const change = store.put(key, Uint8Array.of(1), 0n);
    return holds === true ? change : store.markAssumed(change, 'its condition held');
  };
  for (const revision of seen) update(1, revision);
  update(2, 5);
  expect(update(2, 9).revisionBefore).toBe(expected);
});
