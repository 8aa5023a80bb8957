import { expect, it } from 'vitest';
import { ChangeNotes } from '../../../../src/cli/log/change-notes.ts';
import { ChangeTimes } from '../../../../src/inspect/log/entry/change-times.ts';
import { encodeUtf8 } from '../../../../src/lib/bytes.ts';
import { decodePayload, encodePayload, getPayloadTime, peekEntryTime } from '../../../../src/raft/model/entry.ts';
import { type Content, entriesOf, NOOP, sessionOf, TIME_MS } from '../../entries.ts';

const CHANGE = { voters: ['1'] };
const noopAt = (seconds: number) => ({ noop: true, timeMs: TIME_MS + seconds * 1_000 }) as const;

function observe(times: ChangeTimes, first: number, term: number, ...contents: readonly Content[]): void {
  const entries = entriesOf(
    contents.map((content) => [term, content]),
    first,
  );
  for (const { index, command } of entries) times.observe(index, term, command);
}

it('reads the time that decoding finds, and nothing past the end of an entry', () => {
  const [command, timeMs] = [encodeUtf8('put a 1'), TIME_MS];
  const place = { session: sessionOf(1), sequence: 1, acknowledgedBelow: 1, openedAt: 0 };
  const payloads = [
    ...[undefined, 'ops'].flatMap((caller) => [
      encodePayload({ kind: 'command', command }, caller),
      encodePayload({ kind: 'command', command, timeMs }, caller),
      encodePayload({ kind: 'session', command, timeMs, place }, caller),
    ]),
    encodePayload({ kind: 'noop' }),
    encodePayload({ kind: 'level', level: 2, timeMs }),
    encodePayload({ kind: 'unknown', kindByte: 99, body: new Uint8Array(60) }),
    ...entriesOf([NOOP, CHANGE].map((content) => [1, content])).map((entry) => entry.command),
  ];
  const peek = (bytes: Uint8Array) =>
    peekEntryTime(Buffer.concat([new Uint8Array(3), bytes, new Uint8Array(60)]), 3, 3 + bytes.length);

  expect(payloads.map(peek)).toEqual(payloads.map((bytes) => getPayloadTime(decodePayload(bytes))));
});

it('gives no bounds to a configuration that cannot be decoded', () => {
  const times = new ChangeTimes();
  const [{ command } = expect.fail()] = entriesOf([[1, CHANGE]]);
  times.observe(1, 1, command.subarray(0, -1));
  expect(times.find({ index: 1n, term: 1n })).toBeUndefined();
});

it('takes no bound from an entry that was replaced', () => {
  const times = new ChangeTimes();
  observe(times, 1, 1, noopAt(0), CHANGE, noopAt(5), CHANGE);
  observe(times, 3, 2, 'untimed', CHANGE, noopAt(9));

  expect(times.find({ index: 2n, term: 1n })).toMatchObject({ previous: { index: 1 }, next: { index: 5 } });
  expect(times.find({ index: 4n, term: 1n })).toBeUndefined();
  expect(times.find({ index: 4n, term: 2n })).toMatchObject({ previous: undefined, next: { index: 5 } });
});

it('notes a change in a followed log once its upper bound has arrived', () => {
  const [times, lines] = [new ChangeTimes(), [] as string[]];
  const notes = new ChangeNotes((text) => lines.push(text));
  observe(times, 1, 1, noopAt(0), CHANGE);
  notes.add(times.find({ index: 2n, term: 1n }) ?? expect.fail());
  notes.print({ isFollowing: true });
  expect(lines.splice(0)).toEqual([expect.stringContaining('"audit:"')]);

  observe(times, 3, 1, noopAt(9));
  notes.print({ isFollowing: true });
  notes.print({ isFollowing: true });
  expect(lines).toEqual([expect.stringMatching(/index 2 was written between .*12:00:00 UTC and .*12:00:09 UTC\.$/)]);
});
