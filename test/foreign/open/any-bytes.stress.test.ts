import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { ETCD_LOG_FORMAT } from '../../../src/foreign/etcd/system.ts';
import { RAFT_BOLTDB, RAFT_WAL } from '../../../src/foreign/hashicorp/format.ts';
import { createPrng, nextInteger, type Prng } from '../../../src/lib/prng.ts';
import { SEED, scaled } from '../../support/scale.ts';
import { readForeign } from '../support/read-foreign.ts';

const FIXTURES = join(import.meta.dirname, '../fixtures');

it.each([
  ['etcd', ETCD_LOG_FORMAT, 'etcd/member-4/wal/0000000000000000-0000000000000000.wal'],
  ['raft-boltdb', RAFT_BOLTDB, 'raft-boltdb/server-4.db'],
  ['raft-wal', RAFT_WAL, 'vault/v2/raft/wal/00000000000000000001-0000000000000000.wal'],
] as const)('a log of %s can have any bytes', (_, format, fixture) => {
  const whole = readFileSync(join(FIXTURES, fixture));
  const prng = createPrng(SEED);
  for (let file = 0; file < scaled(200, 25_000); file++) {
    const bytes = mutated(whole, prng);
    const where = `SEED=${SEED}, file ${file}`;
    const { entries, problems, bytesRead } = readForeign(format, bytes);
    // Whatever is in them, a file is read a few times at most.
    expect(bytesRead, where).toBeLessThan(40 * bytes.length + 100_000_000);
    expect(entries.length, where).toBeLessThan(bytes.length);
    for (const { offset, length } of problems) expect(offset + length, where).toBeLessThanOrEqual(bytes.length);
    for (const { foreign } of entries) expect(foreign?.payload.kind, where).toBe('foreign');
  }
});

/** A copy with bytes changed, cut out, repeated or replaced by noise. */
function mutated(whole: Uint8Array, prng: Prng): Uint8Array {
  let bytes = Uint8Array.from(whole);
  const place = () => nextInteger(prng, 0, Math.max(0, bytes.length - 1));
  for (let i = nextInteger(prng, 1, 12); i > 0; i--) {
    const [from = 0, to = 0] = [place(), place()].sort((a, b) => a - b);
    switch (nextInteger(prng, 0, 5)) {
      case 0:
        bytes[from] = nextInteger(prng, 0, 255);
        break;
      case 1:
        bytes = bytes.slice(0, to);
        break;
      case 2:
        bytes.copyWithin(from, to, to + nextInteger(prng, 1, 4_096));
        break;
      case 3:
        bytes.fill(0, from, Math.min(to, from + 1_024));
        break;
      case 4:
        for (let at = from; at < Math.min(to, from + 64); at++) bytes[at] = nextInteger(prng, 0, 255);
        break;
      default:
        new DataView(bytes.buffer).setUint32(
          Math.max(0, Math.min(from, bytes.length - 4)),
          nextInteger(prng, 0, 2 ** 31),
        );
    }
    if (bytes.length < 8) return bytes;
  }
  return bytes;
}
