import { describe, expect, it } from 'vitest';
import { formatEntrySummary } from '../../../../src/inspect/log/entry/entry-summary.ts';
import { decodePayload } from '../../../../src/raft/model/entry.ts';
import { type Content, entriesOf, NOOP } from '../../entries.ts';

describe('an entry in brief', () => {
  it.each<[string, Content, string]>([
    [
      'a command of a session',
      { session: 1, sequence: 1, text: '{"op":"put","key":"a","value":"b"}' },
      'put "a" = "b"',
    ],
    ['a command as text', 'delete a', 'delete "a"'],
    ['a command of another machine', 'SET a b', 'SET a b'],
    ['what could move a cursor', 'put a \u009bH', 'put "a" = ".H"'],
    ['what leads to more', `put a ${'b'.repeat(40)}`, `put "a" = "${'b'.repeat(12)}…`],
    ['a list of one', '{"op":"list","prefix":"a","limit":1}', 'list at most 1 key with…'],
    ['an entry that says nothing', NOOP, ''],
  ])('says %s where there is little room', (_name, content, words) => {
    const [entry] = entriesOf([[1, content]]);
    expect(
      formatEntrySummary(decodePayload(entry?.command ?? new Uint8Array()), words.endsWith('…') ? words.length : 24),
    ).toBe(words);
  });
});
