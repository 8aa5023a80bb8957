import { describe, expect, it } from 'vitest';
import { concatBytes, encodeUtf8 } from '../../src/lib/bytes.ts';
import { encodeRawFrame } from '../../src/logfmt/frame.ts';
import { recordScan } from './logs.ts';

const SECTOR_BYTES = 512;

const zeros = (count: number) => new Uint8Array(count);
const frame = (index: number, command: Uint8Array, term = 3n) =>
  encodeRawFrame({ index: BigInt(index), term, command });

/** Commands that contain what the scan takes as evidence of a torn write, or that one flip turns into it. */
const COMMANDS: Readonly<Record<string, Uint8Array>> = {
  'zeros in the middle': concatBytes([encodeUtf8('put k '), zeros(1_024), encodeUtf8('end')]),
  'zeros at the end': concatBytes([encodeUtf8('put k '), zeros(530)]),
  'only zeros': zeros(1_000),
  'one set bit in a sector': concatBytes([zeros(700), Uint8Array.of(4), zeros(400), encodeUtf8('end')]),
  'one set bit at the end': concatBytes([encodeUtf8('x'.repeat(400)), zeros(150), Uint8Array.of(1)]),
  'a frame after zeros': concatBytes([zeros(1_000), frame(2, encodeUtf8('inner'), 9n), zeros(30), encodeUtf8('end')]),
};

describe.each(Object.entries(COMMANDS))('one flipped bit in an entry with %s', (_, command) => {
  it.each([
    { before: 0, after: 0 },
    { before: 1, after: 0 },
    { before: 1, after: 2 },
  ])('is never cut in silence, with $before entries before it and $after after it', ({ before, after }) => {
    const frames = [
      ...Array.from({ length: before }, () => encodeUtf8('first')),
      command,
      ...Array.from({ length: after }, () => encodeUtf8('later')),
    ].map((each, i) => frame(i + 1, each));
    const bytes = concatBytes([...frames, zeros(2 * SECTOR_BYTES)]);
    const start = concatBytes(frames.slice(0, before)).length;
    const end = concatBytes(frames.slice(0, before + 1)).length;
    const silent: string[] = [];
    for (let at = start; at < end; at++) {
      const original = bytes[at] ?? 0;
      const isPadding = original === 0 && at - start >= 24;
      for (const bit of isPadding ? [at % 8] : [0, 1, 2, 3, 4, 5, 6, 7]) {
        bytes[at] = original ^ (1 << bit);
        const { fatal, tornTail } = recordScan(bytes, { firstIndex: 1n }).result;
        const isNoted = tornTail?.maybeAcknowledged === true && tornTail.lastIndex === BigInt(frames.length);
        if (!fatal && !isNoted) silent.push(`bit ${bit} of byte ${at - start}`);
      }
      bytes[at] = original;
    }
    expect(silent).toEqual([]);
  });
});

it('a flip in SIZE hides no later entry, although a bit in the bytes that it now covers would fit by chance', () => {
  const frames = ['put a 1', 'put k v139', 'put c 3', 'put d 4'].map((text, i) => frame(i + 1, encodeUtf8(text)));
  const bytes = concatBytes([...frames, zeros(700_000)]);
  const sizeAt = (frames[0]?.length ?? 0) + 20;
  bytes[sizeAt + 2] = 8;

  expect(recordScan(bytes, { firstIndex: 1n }).result).toMatchObject({ entries: 3, last: { index: 4n } });
});

it('a write with zeros that really lost a sector is cut without doubt, so that its node can lead', () => {
  const command = concatBytes([zeros(1_100), encodeUtf8('x'.repeat(1_000))]);
  const bytes = concatBytes([frame(1, encodeUtf8('first')), frame(2, command), zeros(SECTOR_BYTES)]);
  bytes.fill(0, 3 * SECTOR_BYTES, 4 * SECTOR_BYTES);

  expect(recordScan(bytes, { firstIndex: 1n }).result).toMatchObject({
    fatal: false,
    tornTail: { firstIndex: 2n, maybeAcknowledged: false },
  });
});
