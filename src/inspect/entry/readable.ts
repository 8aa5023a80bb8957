import { assertNever } from '../../lib/assert.ts';
import { decodeUtf8, tryDecodeUtf8 } from '../../lib/bytes.ts';
import type { Configuration, Member } from '../../raft/model/configuration.ts';
import type { AnyPayload } from './payload.ts';

/** The text of an entry, with U+FFFD for bytes that are not UTF-8; empty if it has none. */
export function textOfEntry(payload: AnyPayload): string {
  return readableText(payload) ?? ('command' in payload ? decodeUtf8(payload.command) : '');
}

/** The text of an entry; undefined if it has none or is not UTF-8. */
export function readableText(payload: AnyPayload): string | undefined {
  switch (payload.kind) {
    case 'command':
    case 'session':
      return tryDecodeUtf8(payload.command);
    case 'configuration':
      return readableConfiguration(payload.configuration);
    case 'foreign':
      return payload.words;
    case 'level':
    case 'noop':
    case 'unknown':
      return undefined;
    default:
      return assertNever(payload, 'kind of entry');
  }
}

/** `voters 1,2,3 learners 4`, or `voters 1,2,3 + 3,4,5` for a joint configuration. */
function readableConfiguration({ voters, oldVoters, learners }: Configuration): string {
  const old = oldVoters === null ? '' : `${idsOf(oldVoters)} + `;
  return `voters ${old}${idsOf(voters)}${learners.length === 0 ? '' : ` learners ${idsOf(learners)}`}`;
}

function idsOf(members: readonly Member[]): string {
  return members.length === 0 ? 'none' : members.map(({ id }) => id).join(',');
}
