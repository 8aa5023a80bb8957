import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { concatBytes, encodeUtf8 } from '../../../src/lib/bytes.ts';
import { COMMAND_BYTES_MAX, FRAME_COMMAND_BYTES_MAX } from '../../../src/lib/limits.ts';
import {
  decodeCallerName,
  decodePayload,
  ENTRY_MARK,
  encodePayload,
  type WritablePayload,
} from '../../../src/raft/model/entry.ts';
import { decodeSessionId } from '../../../src/raft/model/session-command.ts';

const SESSION = decodeSessionId(new Uint8Array(16).fill(0xab));
const PLACE = { session: SESSION, sequence: 7, acknowledgedBelow: 5, openedAt: 1_000 };
const HEAD_BYTES = 58;
const TIME_MS = Date.UTC(2026, 0, 31, 12);

const count = fc.integer({ min: 1, max: 2 ** 52 });

/** An entry with the name of a client, around another one. */
function encodeTwice(entry: Uint8Array): Uint8Array {
  return concatBytes([ENTRY_MARK, Uint8Array.of(4, 1, 0x61), entry]);
}

describe('a command in a session', () => {
  it('comes out of the bytes of its entry as it went in', async () => {
    const place = fc
      .record({
        session: fc.uint8Array({ minLength: 16, maxLength: 16 }).map(decodeSessionId),
        sequence: count,
        acknowledgedBelow: count,
        openedAt: fc.integer({ min: 0, max: 2 ** 52 }),
      })
      .map((all) => ({ ...all, acknowledgedBelow: Math.min(all.acknowledgedBelow, all.sequence) }));
    await fc.assert(
      fc.property(place, fc.nat(), fc.uint8Array({ minLength: 1 }), (where, timeMs, command) => {
        const payload = { kind: 'session', place: where, timeMs, command } as const;
        expect(decodePayload(encodePayload(payload))).toEqual(payload);
      }),
    );
  });

  it('may itself begin with the mark of our entries', () => {
    const command = concatBytes([ENTRY_MARK, encodeUtf8('user')]);
    const encoded = encodePayload({ kind: 'session', place: PLACE, timeMs: TIME_MS, command });
    expect(decodePayload(encoded)).toMatchObject({ kind: 'session', command });
  });

  it.each(['command', 'session'] as const)('of kind %s keeps the name of its client', async (kind) => {
    const names = fc.string({ minLength: 1, maxLength: 30, unit: 'grapheme' });
    await fc.assert(
      fc.property(names, fc.uint8Array({ minLength: 1 }), (caller, command) => {
        const payload = {
          kind,
          timeMs: TIME_MS,
          command,
          ...(kind === 'session' ? { place: PLACE } : {}),
        };
        const encoded = encodePayload(payload as WritablePayload, caller);
        expect([decodePayload(encoded), decodeCallerName(encoded)]).toEqual([payload, caller]);
        // A name in a name, a cut one, and one without a command.
        for (const bytes of [encodeTwice(encoded), encoded.subarray(0, 11), encoded.subarray(0, -command.length)])
          expect(decodePayload(bytes).kind).toBe('unknown');
      }),
    );
  });

  it('fits into a frame at its own limit', () => {
    const command = new Uint8Array(COMMAND_BYTES_MAX).fill(1);
    const encoded = encodePayload({ kind: 'session', place: PLACE, timeMs: TIME_MS, command });
    expect(encoded.length).toBe(COMMAND_BYTES_MAX + HEAD_BYTES);
    expect(encoded.length).toBeLessThanOrEqual(FRAME_COMMAND_BYTES_MAX);
  });

  const good = encodePayload({ kind: 'session', place: PLACE, timeMs: TIME_MS, command: encodeUtf8('x') });
  const changed = (at: number, ...bytes: readonly number[]) => {
    const copy = Uint8Array.from(good);
    copy.set(bytes, at);
    return copy;
  };

  it.each([
    ['no body', good.subarray(0, 9)],
    ['no command', good.subarray(0, HEAD_BYTES)],
    ['another version', changed(9, 2)],
    ['sequence 0', changed(26, 0)],
    ['a sequence beyond 2^52', changed(26, 1, 0, 0, 0, 0, 0, 0x10)],
    ['an acknowledgement of 0', changed(34, 0)],
    ['an acknowledgement above its sequence', changed(34, 8)],
    ['an opening beyond 2^52', changed(42, 1, 0, 0, 0, 0, 0, 0x10)],
    ['a time that no date can hold', changed(56, 0xff)],
    ['an opening of 2^64-1', changed(42, ...new Uint8Array(8).fill(0xff))],
  ])('is of a kind that is not known, so that every node stops at it, with %s', (_name, bytes) => {
    expect(decodePayload(good).kind).toBe('session');
    expect(decodePayload(bytes)).toMatchObject({ kind: 'unknown', kindByte: 3 });
  });
});
