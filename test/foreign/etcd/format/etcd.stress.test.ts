import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { decodeRecordHead } from '../../../../src/foreign/etcd/format/wal-record.ts';
import { ETCD_LOG_FORMAT } from '../../../../src/foreign/etcd/system.ts';
import type { LogEntry } from '../../../../src/inspect/model/foreign-entry.ts';
import { requirePresent } from '../../../../src/lib/assert.ts';
import { createPrng, nextInteger } from '../../../../src/lib/prng.ts';
import { SEED, scaled } from '../../../support/scale.ts';
import { WalWriter } from '../../support/etcd-wal.ts';
import { readForeign } from '../../support/read-foreign.ts';

const FIXTURES = join(import.meta.dirname, '../../fixtures/etcd');
const FILE = '0000000000000000-0000000000000000.wal';

/** What etcd's own reader says of an entry. */
interface ExpectedEntry {
  readonly type: string;
  readonly index: number;
  readonly term: number;
  readonly data: string;
}

describe.each(['member-1', 'member-4'])("the log of etcd's %s", (member) => {
  const bytes = readFileSync(join(FIXTURES, member, 'wal', FILE));
  const [summary = {}, ...expected] = readFileSync(join(FIXTURES, `${member}.ndjson`), 'utf8')
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line));

  it('has the entries that etcd reads, and the same member, cluster, term, vote and commit index', () => {
    const { entries, problems, reader } = readForeign(ETCD_LOG_FORMAT, bytes, FILE);
    const found = entries.map(({ index, term, command }) => ({
      index: Number(index),
      term: Number(term),
      data: Buffer.from(command).toString('base64'),
    }));
    expect(found).toEqual(expected.map(({ index, term, data }: ExpectedEntry) => ({ index, term, data })));
    expect(problems.map(({ kind }) => kind)).toEqual(['zero-tail']);
    expect(reader.metadata).toEqual({
      member: summary.nodeId,
      cluster: summary.clusterId,
      term: BigInt(summary.term),
      ...(summary.vote === '0' ? {} : { votedFor: summary.vote }),
      committedThrough: BigInt(summary.commit),
    });
  });

  it('loses nothing but the damaged record if a byte is wrong, wherever it is', () => {
    const prng = createPrng(SEED);
    const { entries } = readForeign(ETCD_LOG_FORMAT, bytes, FILE);
    const records = recordsIn(bytes);
    for (let flip = 0; flip < scaled(250, 10_000); flip++) {
      const record = requirePresent(records[nextInteger(prng, 0, records.length - 1)], 'record');
      const at = nextInteger(prng, record.offset, record.end - 1);
      const damaged = Uint8Array.from(bytes);
      damaged[at] = (damaged[at] ?? 0) ^ (1 << nextInteger(prng, 0, 7));
      const found = readForeign(ETCD_LOG_FORMAT, damaged, FILE);
      const where = `SEED=${SEED}, byte ${at}`;
      const others = entries.filter(({ offset }) => offset !== record.offset);
      expect(found.entries.filter(({ offset }) => offset !== record.offset).map(textOf), where).toEqual(
        others.map(textOf),
      );
      const damages = found.problems.filter(({ kind }) => kind !== 'zero-tail').map(({ offset }) => offset);
      // Nobody reads the zeros between two records.
      expect(damages, where).toEqual(at >= record.dataEnd ? [] : [record.offset]);
    }
  });
});

interface RecordPlace {
  readonly offset: number;
  readonly dataEnd: number;
  readonly end: number;
}

/** All records of an intact file, also those that are not entries. */
function recordsIn(bytes: Uint8Array): readonly RecordPlace[] {
  const records: RecordPlace[] = [];
  for (let offset = 0; ;) {
    const head = decodeRecordHead(bytes, offset);
    if (head === undefined) return records;
    records.push({
      offset,
      dataEnd: offset + head.dataOffset + head.dataBytes,
      end: offset + head.recordBytes,
    });
    offset += head.recordBytes;
  }
}

function textOf({ offset, index, term, command }: LogEntry): string {
  return `${offset} ${index} ${term} ${Buffer.from(command).toString('hex')}`;
}

it('a write that did not reach all sectors is no damage: etcd removes it', () => {
  const writer = new WalWriter().begin().put(1, 1);
  const lastAt = writer.bytes;
  // Records with and without padding.
  for (const valueBytes of [3_000, 3_001, 3_002, 3_003]) {
    const bytes = new WalWriter().begin().put(1, 1).put(2, 1, valueBytes).file();
    for (let sector = 512; sector < 3_072; sector += 512) {
      const torn = Uint8Array.from(bytes).fill(0, sector, sector + 512);
      const { entries, problems } = readForeign(ETCD_LOG_FORMAT, torn, FILE);
      expect(entries.map(({ index }) => index)).toEqual([1n]);
      expect(problems.map(({ kind, offset, fatal }) => ({ kind, offset, fatal }))).toEqual([
        { kind: 'torn-tail', offset: lastAt, fatal: false },
      ]);
    }
  }
});

it('much damage does not take much longer to read', () => {
  const writer = new WalWriter().begin();
  for (let index = 1; index <= 4_000; index++) writer.put(index, 1, 1_000);
  const bytes = writer.file();
  for (const { offset } of recordsIn(bytes).slice(2)) if (offset % 16 === 0) bytes[offset + 500] = 0;
  const { entries, problems, bytesRead } = readForeign(ETCD_LOG_FORMAT, bytes, FILE);
  expect(entries.length + problems.length).toBeGreaterThan(2_000);
  expect(bytesRead).toBeLessThan(20 * bytes.length);
});
