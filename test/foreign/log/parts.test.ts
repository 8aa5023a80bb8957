import { expect, it } from 'vitest';
import { encodeProtoMessage } from '../../../src/foreign/containers/replace-fields.ts';
import { decodeBoltEntry } from '../../../src/foreign/hashicorp/bolt-reader.ts';
import { RAFT_BOLTDB } from '../../../src/foreign/hashicorp/format.ts';
import { LogData, LogOperation } from '../../../src/foreign/hashicorp/messages.ts';
import { SecretMasker } from '../../../src/inspect/log/entry/secrets.ts';
import { ForeignIndexer } from '../../../src/inspect/log/foreign/indexer.ts';
import { readRowContents } from '../../../src/inspect/log/index/row-content.ts';
import { locateAnyLog } from '../../../src/inspect/open/locate-any.ts';
import { findNearestMatch } from '../../../src/inspect/tools/browse/search.ts';
import { computeLogStats } from '../../../src/inspect/tools/report/stats.ts';
import { TempDir } from '../../inspect/temp-dir.ts';
import { SegmentWriter, segmentFile } from '../support/raft-wal.ts';

const COMMAND = '{"op":"set","key":"large","value":"v"}';

/** ChunkInfo of go-raftchunking: the number of the command, of the part (if it is not 0), and how many there are. */
const extensions = (command: number, number: number) =>
  Buffer.from([8, command, ...(number === 0 ? [] : [16, number]), 24, 2]);

const part = (index: number, command: number, number: number) => ({
  index,
  term: 2,
  text: number === 0 ? COMMAND.slice(0, 20) : COMMAND.slice(20),
  extensions: extensions(command, number),
});

it('the inspector shows and finds the key of a command in several entries, also across files', async () => {
  await using dir = await TempDir.make();
  const first = new SegmentWriter(1, 0).batch(part(1, 1, 0), part(2, 2, 0)).file(0);
  const second = new SegmentWriter(3, 1)
    .batch(part(3, 1, 1))
    .batch(part(4, 2, 1))
    .file();
  await dir.write(`raft/wal/${segmentFile(1, 0)}`, first);
  await dir.write(`raft/wal/${segmentFile(3, 1)}`, second);
  const indexer = new ForeignIndexer(await locateAnyLog(dir.path));
  await indexer.update();
  const rows = [0, 1, 2, 3].map((row) => indexer.rows.getRow(row));
  const contents = await readRowContents(rows, new SecretMasker(false));
  expect(contents.map((content) => content.type === 'entry' && content.preview)).toEqual([
    'part 1 of 2 of a command',
    'part 1 of 2 of a command',
    COMMAND,
    COMMAND,
  ]);
  const search = { pattern: 'large', direction: 'forward', fromRow: -1 } as const;
  expect(await findNearestMatch(indexer.rows, search, { signal: new AbortController().signal })).toBe(2);
});

it('an entry of raft-boltdb is read together with the earlier parts of its command', () => {
  const bytes = (text: string) => Buffer.concat([Buffer.of(0xa0 + text.length), Buffer.from(text)]);
  const record = (number: number, text: string) =>
    Buffer.concat([
      Buffer.of(0x85),
      ...[bytes('Index'), Buffer.of(number + 1), bytes('Term'), Buffer.of(2), bytes('Type'), Buffer.of(0)],
      ...[bytes('Data'), bytes(text)],
      ...[bytes('Extensions'), bytes(extensions(1, number).toString('latin1'))],
    ]);
  const [one, two] = [record(0, COMMAND.slice(0, 20)), record(1, COMMAND.slice(20))];
  expect(decodeBoltEntry(two)?.index).toBe(2n);
  expect(RAFT_BOLTDB.decodeEntry(two, 0, [one])?.foreign?.payload.description).toBe(COMMAND);
  expect(RAFT_BOLTDB.decodeEntry(two, 0)?.foreign?.payload.description).toBe('part 2 of 2 of a command');
});

it('stats counts all parts of a Vault value for its key and mount, and an unfinished one for neither', async () => {
  await using dir = await TempDir.make();
  const key = 'logical/1/large';
  const operations = encodeProtoMessage(LogOperation, {
    type: 2n,
    key: Buffer.from(key),
    value: Buffer.alloc(50, 'v'),
  });
  const put = Buffer.from(encodeProtoMessage(LogData, { operations })).toString();
  const writer = new SegmentWriter(1, 0).batch({ ...part(1, 1, 0), text: put.slice(0, 60) }, part(2, 2, 0), {
    ...part(3, 1, 1),
    text: put.slice(60),
  });
  await dir.write(`raft/wal/${segmentFile(1, 0)}`, writer.file());
  const stats = await computeLogStats(await locateAnyLog(dir.path));
  expect(stats.clients).toMatchObject([
    { name: 'logical/1/', entries: 2 },
    { name: '', entries: 1 },
  ]);
  const bytes = stats.bytes - (stats.clients[1]?.bytes ?? 0);
  expect(stats).toMatchObject({ keys: [{ key, entries: 1, bytes }], prefixes: [{ bytes }], operations: [{ bytes }] });
});
