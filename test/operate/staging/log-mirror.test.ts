// The member is scripted, because a real one cannot be made to replace its tail between two given pages.

import { readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import type { StoredLogPage } from '../../../src/client/stored-log.ts';
import { RaftError } from '../../../src/lib/errors.ts';
import { decodeEntries } from '../../../src/logfmt/frame.ts';
import { LogMirror } from '../../../src/operate/staging/log-mirror.ts';
import { StagedLog } from '../../../src/operate/staging/staged-log.ts';
import { entriesOf } from '../../inspect/entries.ts';

interface MemberLog {
  /** One digit for each entry from index 1 on, and a dot for a compacted one. */
  readonly terms: string;
  readonly commitIndex: number;
  readonly incarnation?: string;
}

function readPage({ terms, commitIndex, incarnation = 'a' }: MemberLog, from: number): StoredLogPage {
  const firstIndex = terms.lastIndexOf('.') + 2;
  const start = Math.max(from, firstIndex);
  const entries = entriesOf(
    [...terms.slice(start - 1, start + 1)].map((term) => [Number(term), 'x']),
    start,
  );
  const previousTerm = Number(terms[start - 2]) || undefined;
  return {
    incarnation,
    term: 9,
    commitIndex,
    firstIndex,
    lastIndex: terms.length,
    previousTerm,
    entries,
    snapshots: [],
    snapshotIndex: 0,
    extents: [],
    remainingBytes: 0,
    segmentCount: 2,
  };
}

function createMirror(getLog: (pageCount: number) => MemberLog): LogMirror {
  const staged = new StagedLog({ name: 'node1' });
  onTestFinished(() => rmSync(join(staged.dir, '../..'), { recursive: true }));
  let pageCount = 0;
  async function* readSnapshot() {
    yield new Uint8Array(1);
    throw new RaftError('compacted', 'The snapshot is gone.');
  }
  const client = {
    fetchPage: async (_id: string, from: number) => readPage(getLog(pageCount++), from),
    fetchView: async () => readPage(getLog(pageCount), 99),
    openSnapshot: async () => ({ index: 2, term: 1, bytes: 2, chunks: readSnapshot() }),
  };
  return new LogMirror(client, { id: '1', name: 'node1' }, staged);
}

function readTerms({ staged }: LogMirror): string {
  const files = readdirSync(join(staged.dir, 'log')).map((name) => readFileSync(join(staged.dir, 'log', name)));
  const terms = decodeEntries(Buffer.concat(files)).entries.map(({ term }) => term);
  return '.'.repeat(staged.firstIndex - 1) + terms.join('');
}

it.for([
  ['a longer tail', '11111333333', 10],
  ['a tail of the same length', '1111133', 7],
  ['a shorter tail', '113', 3],
  ['a truncation alone', '1111', 2],
  ['a snapshot from the leader', '.........33', 10],
  ['a snapshot that ends where the stale tail did', '.......33', 9],
  ['a repair that drops committed entries', '1', 1],
] as const)('follows %s, before whichever page it comes', async ([, terms, commitIndex]) => {
  for (let changeAt = 0; changeAt <= 4; changeAt++) {
    const before = { terms: '1111122', commitIndex: 2 };
    const mirror = createMirror((pageCount) => (pageCount < changeAt ? before : { terms, commitIndex }));
    const onProgress = () => {
      expect(readTerms(mirror).slice(0, mirror.commitIndex)).not.toContain('2');
      expect(readTerms(mirror)).not.toContain('23');
    };

    for (let i = 0; i < 2; i++) await mirror.update({ onProgress });

    expect([readTerms(mirror), mirror.commitIndex]).toEqual([terms, commitIndex]);
  }
});

it('ends although the member writes and compacts faster than it is read', async () => {
  const mirror = createMirror((count) => ({ terms: `${'.'.repeat(count * 3)}11111`, commitIndex: count * 3 + 5 }));

  await mirror.update();

  expect(readTerms(mirror)).toBe('...11');
});

it('gives up if no snapshot outlasts its download', async () => {
  const mirror = createMirror(() => ({ terms: '..11', commitIndex: 4 }));
  await mirror.update();

  await expect(mirror.fetchSnapshot()).rejects.toThrow('keeps no snapshot long enough');
});

it('does not continue with the log of another data directory', async () => {
  const mirror = createMirror((count) => ({ terms: '1111', commitIndex: 4, incarnation: String(count) }));

  await expect(mirror.update()).rejects.toThrow('new data directory');
  expect(readTerms(mirror)).toBe('11');
});
