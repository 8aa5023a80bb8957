import { requirePresent } from '../../src/lib/assert.ts';
import { concatBytes, encodeUtf8, setUint64 } from '../../src/lib/bytes.ts';
import { crc32 } from '../../src/logfmt/crc.ts';
import { decodeIdentity, encodeIdentity } from '../../src/logfmt/identity.ts';
import type { SessionId } from '../../src/raft/model/brands.ts';
import { ENTRY_MARK } from '../../src/raft/model/entry.ts';
import { encodeSessionId } from '../../src/raft/model/session-command.ts';

/** A data directory as f11d6a8 wrote it: `state` had no startCount. */
export function inFormat1(files: ReadonlyMap<string, Uint8Array>): Map<string, Uint8Array> {
  const identity = decodeIdentity(requirePresent(files.get('node.json'), 'node.json'));
  if (identity.type !== 'value') throw new Error(identity.detail);
  const state = requirePresent(files.get('state'), 'state').slice(0, 36);
  new DataView(state.buffer).setUint32(0, crc32(state, 4), true);
  return new Map(files).set('node.json', encodeIdentity({ ...identity.value, formatVersion: 1 })).set('state', state);
}

const SESSION_KIND = 3;
const VERSION = 1;

export interface Format1Command {
  readonly session: SessionId;
  readonly sequence: number;
  /** When the leader took the command; the session was opened at this time, too, unless `openedAtMs` is given. */
  readonly logTimeMs: number;
  readonly openedAtMs?: number;
  readonly command: string;
}

/** The COMMAND bytes of a `session` entry, as f11d6a8 wrote them. */
export function format1Entry(sent: Format1Command): Uint8Array {
  const { session, sequence, logTimeMs, openedAtMs = logTimeMs, command } = sent;
  const numbers = new Uint8Array(32);
  for (const [i, value] of [sequence, 1, logTimeMs, openedAtMs].entries()) setUint64(numbers, 8 * i, value);
  const head = Uint8Array.of(...ENTRY_MARK, SESSION_KIND, VERSION, ...encodeSessionId(session));
  return concatBytes([head, numbers, encodeUtf8(command)]);
}
