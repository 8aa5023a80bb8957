import { encodeUtf8 } from '../../../src/lib/bytes.ts';
import { encodeFrames } from '../../../src/logfmt/frame.ts';
import { encodePayload } from '../../../src/raft/model/entry.ts';
import { DEADLINE_LEVEL } from '../../../src/raft/model/level.ts';
import { entriesOf, TIME_MS } from '../../inspect/entries.ts';

export type Call = readonly [caller: string | undefined, command: object];

/** Encodes a log with ten calls a second. The first call has index 2. */
export function encodeCalls(calls: readonly Call[], level = DEADLINE_LEVEL): Uint8Array {
  const commands = calls.map(([caller, command], i) =>
    encodePayload({ kind: 'command', timeMs: TIME_MS + i * 100, command: encodeUtf8(JSON.stringify(command)) }, caller),
  );
  const first = encodePayload({ kind: 'level', timeMs: TIME_MS, level });
  return encodeFrames(entriesOf([first, ...commands].map((command) => [1, command])));
}

export function createTransaction(key: string, value: string, expected: string): object {
  return { op: 'txn', conditions: [{ key, value: expected }], changes: [{ op: 'put', key, value }] };
}

/** A log of 100,000 entries from three callers. One deletes a prefix, and two of its transactions are refused. */
export function encodeIncident(): Uint8Array {
  const rare = new Map<number, Call>([
    [2, ['ann', { op: 'put', key: 'flags/beta', value: 'on' }]],
    [3, ['ann', { op: 'put', key: 'release', value: '1' }]],
    [20_417, ['deploy-bot', createTransaction('release', '2', '1')]],
    [48_102, ['deploy-bot', createTransaction('release', '3', '1')]],
    [48_155, ['deploy-bot', createTransaction('release', '3', '2')]],
    [71_260, ['deploy-bot', { op: 'deletePrefix', prefix: 'flags/' }]],
    [71_264, ['deploy-bot', createTransaction('flags/beta', 'off', 'on')]],
    [93_871, ['deploy-bot', createTransaction('release', '4', '3')]],
  ]);
  const createCall = (index: number): Call =>
    rare.get(index) ?? [
      index % 7 === 0 ? 'ann' : 'web',
      { op: 'put', key: `user/${index % 5_000}`, value: `${index}` },
    ];
  return encodeCalls(Array.from({ length: 99_999 }, (_, i) => createCall(i + 2)));
}
