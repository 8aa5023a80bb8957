import { assertNever } from '../../../lib/assert.ts';
import { decodeUtf8, tryDecodeUtf8 } from '../../../lib/bytes.ts';
import type { Configuration, Member } from '../../../raft/model/configuration.ts';
import type { AnyPayload } from './payload.ts';

/** Returns the text of an entry, with U+FFFD for invalid UTF-8; empty if the entry has no text. */
export function getLossyPayloadText(payload: AnyPayload): string {
  return findPayloadText(payload) ?? ('command' in payload ? decodeUtf8(payload.command) : '');
}

/** Returns the text of an entry; undefined if it has none or is not valid UTF-8. */
export function findPayloadText(payload: AnyPayload): string | undefined {
  switch (payload.kind) {
    case 'command':
    case 'session':
      return tryDecodeUtf8(payload.command);
    case 'configuration':
      return formatConfiguration(payload.configuration);
    // An entry of etcd, Consul, Nomad or Vault: its text is the description that its decoder built.
    case 'foreign':
      return payload.nomad?.formatMessage() ?? payload.description;
    case 'level':
    case 'noop':
    case 'unknown':
      return undefined;
    default:
      return assertNever(payload, 'kind of entry');
  }
}

/** Formats a configuration as `voters 1,2,3 learners 4`, or as `voters 1,2,3 + 3,4,5` during joint consensus. */
function formatConfiguration({ voters, oldVoters, learners }: Configuration): string {
  const oldVotersPrefix = oldVoters === null ? '' : `${formatMemberIds(oldVoters)} + `;
  return `voters ${oldVotersPrefix}${formatMemberIds(voters)}${learners.length === 0 ? '' : ` learners ${formatMemberIds(learners)}`}`;
}

function formatMemberIds(members: readonly Member[]): string {
  return members.length === 0 ? 'none' : members.map(({ id }) => id).join(',');
}
