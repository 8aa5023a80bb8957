import { expect, it } from 'vitest';
import { ChunkAssembler } from '../../../src/foreign/hashicorp/chunk-assembler.ts';
import { summarizeCommand } from '../../../src/foreign/hashicorp/describe-entry.ts';
import { HashicorpReplay } from '../../../src/foreign/hashicorp/program-replay.ts';
import { createLogSource } from '../../../src/inspect/log/create-source.ts';
import { readKeyState } from '../../../src/inspect/log/replay/log-replay.ts';
import { locateAnyLog } from '../../../src/inspect/open/locate-any.ts';
import { concatBytes, EMPTY_BYTES, toBytes } from '../../../src/lib/bytes.ts';
import { TempDir } from '../../inspect/temp-dir.ts';
import { field, message } from '../support/etcd-wal.ts';
import { SegmentWriter, segmentFile } from '../support/raft-wal.ts';

const encodeOperation = (type: bigint, key = '', value = '') =>
  field(1, concatBytes([message(type), field(3, toBytes(key)), field(4, toBytes(value))]));

/** A transaction that began after entry 9: begin, read, list, put, delete, commit. */
const TRANSACTION = concatBytes([
  encodeOperation(64n, '', '{"i":9}'),
  encodeOperation(16n, 'a', 'hash'),
  encodeOperation(32n, '{"p":"b/","a":"","l":1}', 'hash'),
  encodeOperation(2n, 'a', 'new'),
  encodeOperation(1n, 'b/1'),
  encodeOperation(128n),
]);

function applyAt(index: bigint) {
  const stored = { index, term: 2n, type: 0, data: TRANSACTION, extensions: EMPTY_BYTES, timeMs: undefined };
  const entry = new ChunkAssembler().toLogEntry(stored, { offset: 0, recordBytes: 1 });
  return new HashicorpReplay({ isComplete: true, needsValue: () => true }).apply(entry);
}

it('a transaction of OpenBao is described by its writes', () => {
  expect(summarizeCommand(TRANSACTION).description).toBe('OpenBao transaction: put "a" = new; delete "b/1"');
});

it('a transaction of OpenBao is certain only if no entry came in between', () => {
  expect(applyAt(10n)).toMatchObject({ isUncertain: false, changes: [{ key: 'a', assumption: undefined }] });
  expect(applyAt(11n)).toMatchObject({ isUncertain: true, changes: [{ key: 'a', assumption: 'its condition held' }] });
});

it('a state is refused if it depends on an uncertain transaction', async () => {
  await using dir = await TempDir.make();
  const entries = Array.from({ length: 11 }, (_, i) => ({ index: i + 1, term: 2, text: i < 10 ? 'x' : TRANSACTION }));
  await dir.write(`raft/wal/${segmentFile(1, 0)}`, new SegmentWriter(1, 0).batch(...entries).file());
  const source = createLogSource(await locateAnyLog(dir.path));
  await expect(readKeyState(source, { needsValue: () => true })).rejects.toThrow('Entry 11 is an OpenBao transaction');
});

it('verify names OpenBao and its command', async () => {
  await using dir = await TempDir.make();
  const segment = new SegmentWriter(1, 0).batch({ index: 1, term: 2, text: TRANSACTION });
  await dir.write(`raft/wal/${segmentFile(1, 0)}`, segment.file());
  const reports = createLogSource(await locateAnyLog(dir.path)).verify();
  let step = await reports.next();
  while (step.done !== true) step = await reports.next();
  expect(step.value.failure).toMatch(/^OpenBao /);
  expect(step.value.advice[0]).toContain('run bao in place of vault');
});

it.each(['sys/policy/büro', 'logical/1/密码 🔑'])('the key %s is read from a command of Vault', (key) => {
  expect(summarizeCommand(encodeOperation(1n, key))).toMatchObject({
    program: 'Vault',
    changes: [{ op: 'delete', key }],
  });
});

it.each([[0x01], [0xff]])('a command whose key has the byte %i is not from Vault', (byte) => {
  const command = field(1, concatBytes([message(1n), field(3, Uint8Array.of(0x61, byte))]));
  expect(summarizeCommand(command).program).toBeUndefined();
});
