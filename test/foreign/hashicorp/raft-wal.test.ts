import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { RAFT_BOLTDB, RAFT_WAL } from '../../../src/foreign/hashicorp/format.ts';
import { SegmentWriter } from '../support/raft-wal.ts';
import { readForeign } from '../support/read-foreign.ts';

const FIXTURES = join(import.meta.dirname, '../fixtures/vault');
const SEGMENT = 'v2/raft/wal/00000000000000000001-0000000000000000.wal';

it('has the entries that another server of the cluster has in raft.db', () => {
  const inWal = readForeign(RAFT_WAL, readFileSync(join(FIXTURES, SEGMENT)));
  const inBolt = readForeign(RAFT_BOLTDB, readFileSync(join(FIXTURES, 'v1/raft/raft.db')));
  const described = ({ entries }: typeof inWal) =>
    entries.map(({ index, term, command, foreign }) => ({
      index,
      term,
      command: Buffer.from(command).toString('hex'),
      payload: foreign?.payload,
    }));
  // Each server has its own first entry. The leader wrote the last one when it stopped.
  expect(described(inWal).slice(1)).toEqual(described(inBolt).slice(1, -1));
  expect(inWal.entries).toHaveLength(46);
  expect(inWal.problems.map(({ kind }) => kind)).toEqual(['zero-tail']);
});

describe('a segment of raft-wal', () => {
  const entry = (index: number) => ({ index, term: 2, text: `{"key":"k${index}"}` });
  const writer = new SegmentWriter(1, 0).batch(entry(1), entry(2));
  const firstEnd = writer.length;
  const secondEnd = writer.batch(entry(3), entry(4)).length;
  const whole = writer.batch(entry(5)).file();
  const read = (bytes: Uint8Array) => {
    const { entries, problems } = readForeign(RAFT_WAL, bytes);
    return [
      entries.map(({ index }) => Number(index)),
      ...problems.filter(({ kind }) => kind !== 'zero-tail').map(({ kind, fatal }) => `${kind} ${fatal}`),
    ];
  };

  it('loses what was written together with a wrong byte, wherever that is', () => {
    expect(read(whole)).toEqual([[1, 2, 3, 4, 5]]);
    for (let at = 0; at < writer.length; at++) {
      const bytes = Buffer.from(whole);
      bytes[at] = (bytes[at] ?? 0) ^ 0x40;
      const expected =
        at < firstEnd
          ? [[3, 4, 5], 'checksum-mismatch true']
          : at < secondEnd
            ? [[1, 2, 5], 'checksum-mismatch true']
            : [[1, 2, 3, 4], 'torn-tail false'];
      expect(read(bytes), `byte ${at}`).toEqual(expected);
    }
  });

  it('ends anywhere when its program is killed', () => {
    for (let end = secondEnd + 1; end < writer.length; end++)
      expect(read(Buffer.from(whole).fill(0, end)), `${end} bytes`).toEqual([[1, 2, 3, 4], 'torn-tail false']);
  });
});
