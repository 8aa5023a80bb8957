import { crc32 } from 'node:zlib';
import { expect, it } from 'vitest';
import { encodeUtf8 } from '../../../src/lib/bytes.ts';
import { type ClusterHistory, type Comparison, compareHistory } from '../../../src/node/membership/compare-history.ts';
import { logIndex, term } from '../../../src/raft/model/brands.ts';

/** A word is an entry: its term, then a letter for a write, or `?` if it is damaged. `]` ends the snapshot. */
function parseLog(text: string) {
  const all = text.split(' ').map((word, i) => ({
    word,
    index: logIndex(i + 1),
    term: term(Number(word[0])),
    command: encodeUtf8(word),
    isWrite: /[a-z]/.test(word),
    bytes: 0,
  }));
  const snapshot = all.find(({ word }) => word.endsWith(']'));
  const entries = all.slice(snapshot?.index).filter(({ word }) => !word.endsWith('?'));
  return { snapshot, entries, lastIndex: all.length, snapshots: snapshot ? [snapshot] : [] };
}

const NONE = { verdict: 'none' } as const;
const UNKNOWN = { verdict: 'unknown' } as const;
const certain = (fromIndex: number) => ({ verdict: 'certain', fromIndex }) as const;
const possible = (fromIndex: number) => ({ verdict: 'possible', fromIndex }) as const;
const OTHER = { isOtherCluster: true };
const RECOVERED = { ...OTHER, recovery: { lastIndex: 2, lastTerm: 1 } };
/** The recovery has replaced this log by a snapshot. */
function recoverFrom(text: string): Partial<ClusterHistory> {
  const { entries, lastIndex } = parseLog(text);
  const termStarts = entries
    .filter((entry, i) => entry.term !== entries[i - 1]?.term)
    .map((entry) => ({ ...entry, checksum: crc32(entry.command) }));
  const lastTerm = term(entries.at(-1)?.term ?? 0);
  const snapshot = { index: logIndex(2 ** 32 + lastIndex), term: lastTerm, bytes: 0 };
  const fetchPage = async () => ({ entries: [], lastIndex: snapshot.index, snapshots: [snapshot] });
  return { ...OTHER, recovery: { lastIndex, lastTerm, termStarts }, fetchPage };
}
const SILENT = { fetchPage: async () => undefined };

it.each<[string, old: string, commitHint: number, leader: string, Partial<ClusterHistory>, Comparison]>([
  ['behind', '1 1a', 2, '1 1a 1b', {}, NONE],
  ['behind a snapshot of its term', '1 1a', 2, '1 1a 1b]', {}, NONE],
  ['behind a snapshot of a later term', '1 1a', 2, '1 1a 2 2b]', {}, UNKNOWN],
  ['behind, with only a snapshot', '1 1a]', 2, '1 1a 2', {}, NONE],
  ['damaged', '1 1? 1b', 3, '1 1a 1b', {}, NONE],
  ["ahead of the leader's disk", '1 1a', 2, '1', { commitIndex: 2 }, UNKNOWN],
  ['an overwritten tail', '1 1a 1b 1c', 2, '1 1a 2', {}, NONE],
  ['the same without a commit hint', '1 1a 1b 1c', 0, '1 1a 2', {}, possible(3)],
  ['a silent leader', '1 1a', 2, '1', SILENT, UNKNOWN],
  ['rolled back', '1 1a 1b 1c 1d', 5, '1 1a 2', {}, certain(3)],
  ['rolled back, and damaged', '1 1a 1? 1c 1?', 5, '1 1a 2', {}, certain(4)],
  ['rolled back, with a reused term', '1 2 2a 2b', 4, '1 2 2x 2y 2z', {}, certain(3)],
  ['rolled back, and compacted', '1 3 3a', 3, '1 2 2x 2y]', {}, certain(3)],
  ['rolled back by a no-op', '1 1a 2', 3, '1 1a 3', {}, NONE],
  ['rolled back, with a late commit hint', '1 2 2a', 2, '1 3 3x', {}, possible(3)],
  ['rolled back into the snapshot', '1 1a 1b]', 3, '1 2', {}, { verdict: 'possible', snapshotIndex: 3 }],
  ['the same with a log', '1 1a 1b] 1c', 4, '1 2', {}, { ...certain(4), snapshotIndex: 3 }],
  ['recovered with every write', '1 1a 2', 3, '1 1a 2 2x]', RECOVERED, NONE],
  ['recovered from a node that was behind', '1 1a 2 2b', 4, '1 1a 2 2x 2y]', RECOVERED, certain(4)],
  ['the same with a late commit hint', '1 1a 1b', 2, '1 1a 2', RECOVERED, possible(3)],
  ['recovered into a snapshot, and a term behind', '1 1a', 2, '1', recoverFrom('1 1a 2 2b'), NONE],
  ['the same with a lost write', '1 1a 1b', 3, '1', recoverFrom('1 1a 2 2b'), certain(3)],
  ['the same with a reused term', '1 2a 2b', 3, '1', recoverFrom('1 2x 2y 2z'), certain(2)],
  ['recovered, without the record', '1 1a', 2, '1 1a 2', OTHER, NONE],
  ['unrelated', '1a 1b', 2, '1x 1y 1z', OTHER, certain(1)],
  ['unrelated, and compacted', '1 1a', 2, '1 1x 1y]', OTHER, possible(2)],
  ['unrelated, and silent', '1 1a', 2, '1', { ...OTHER, ...SILENT }, possible(2)],
  ['unrelated, without writes', '1 2', 2, '3 3x', OTHER, NONE],
])('compares old data with the cluster: %s', async (_, oldText, commitHint, leaderText, overrides, expected) => {
  const { snapshot, entries } = parseLog(oldText);
  const log = entries.map((entry) => ({ ...entry, checksum: crc32(entry.command) }));
  const fetchPage = async () => parseLog(leaderText);
  const cluster = { isOtherCluster: false, recovery: undefined, commitIndex: 0, fetchPage, ...overrides };
  for (let split = 0; split <= log.length; split++) {
    const segments = [log.slice(split), log.slice(0, split)];
    expect(await compareHistory({ commitHint, snapshot, segments }, cluster)).toEqual(expected);
  }
});
