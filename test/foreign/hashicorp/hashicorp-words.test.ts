import { describe, expect, it } from 'vitest';
import { ChunkAssembler } from '../../../src/foreign/hashicorp/chunk-assembler.ts';
import { summarizeCommand } from '../../../src/foreign/hashicorp/describe-entry.ts';
import { decodeGoTimeMs, type HashicorpEntry } from '../../../src/foreign/hashicorp/raft-log.ts';
import { EMPTY_BYTES } from '../../../src/lib/bytes.ts';

/** A map of MessagePack with one field, whose value is nil. */
const fields = (name: string) =>
  Buffer.concat([Buffer.of(0x81, 0xa0 + name.length), Buffer.from(name), Buffer.of(0xc0)]);
const message = (type: number, name: string) => summarizeCommand(Buffer.concat([Buffer.of(type), fields(name)]));

describe('the time of an entry of Consul, as Go writes it', () => {
  it.each([
    ['in UTC', 'AQAAAA7g6SylKHcxIP//'],
    ['in another time zone', 'AQAAAA7g6SylKHcxIAA8'],
    ['in a time zone with seconds', 'AgAAAA7g6SylKHcxIAATIA=='],
  ])('%s', (_, base64) => {
    expect(decodeGoTimeMs(Buffer.from(base64, 'base64'))).toBe(Date.parse('2026-01-02T03:04:05.678Z'));
  });

  it('is not known if it is the zero value', () => {
    expect(decodeGoTimeMs(Buffer.from('AQAAAAAAAAAAAAAAAP//', 'base64'))).toBeUndefined();
  });
});

it('names the newest messages of Consul and Nomad, and those of Consul without a datacenter', () => {
  expect(message(17, 'Tokens').description).toMatch(/^set ACL tokens: /);
  expect(message(43, 'ManualIPs').description).toMatch(/^update virtual IP: /);
  expect(message(0x80 + 62, 'Region').description).toBe('wrapped root keys');
  expect(message(77, 'Region').description).toBe('delete host volume claims');
  expect(message(70, 'Region').description).toBe('message 70');
  expect(message(3, 'Other').description).toMatch(/^message 3: /);
});

it('knows the commands of Vault that change no key', () => {
  expect(summarizeCommand(Buffer.from('0a020804', 'hex'))).toMatchObject({
    description: 'a snapshot was restored',
    changes: [],
  });
  expect(summarizeCommand(Buffer.of(16)).program).toBe('Vault');
});

describe('a command in several entries', () => {
  const command = Buffer.from('{"op":"set","key":"large","value":"v"}');
  /** ChunkInfo of go-raftchunking: the number of the command, of the part (if it is not 0), and how many there are. */
  const part = (index: number, number: number, term = 2n): HashicorpEntry => ({
    index: BigInt(index),
    term,
    type: 0,
    data: command.subarray(number * 15, number === 2 ? command.length : (number + 1) * 15),
    extensions: Buffer.from(`08ff01${number === 0 ? '' : `100${number}`}1803`, 'hex'),
    timeMs: undefined,
  });
  const place = { offset: 0, recordBytes: 1 };
  const payloadsOf = (logs: readonly HashicorpEntry[]) => {
    const parts = new ChunkAssembler();
    return logs.map((log) => parts.toLogEntry(log, place).foreign?.payload);
  };

  it('is described by the last of them', () => {
    const other = { ...part(2, 0), data: Buffer.from('other'), extensions: EMPTY_BYTES };
    const payloads = payloadsOf([part(1, 0), other, part(3, 1), part(4, 2)]);
    expect(payloads.map((payload) => payload?.description)).toEqual([
      'part 1 of 3 of a command',
      'other',
      'part 2 of 3 of a command',
      String(command),
    ]);
    expect(payloads[3]?.changes).toEqual([{ op: 'set', key: 'large', value: 'v' }]);
  });

  it('is never carried out if the term changes before its last part', () => {
    const payloads = payloadsOf([part(1, 0), part(2, 1), part(3, 2, 3n)]);
    expect(payloads.at(-1)?.description).toBe('part 3 of 3 of a command');
  });
});
