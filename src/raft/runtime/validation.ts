// Validates initial members and client commands, and creates the errors for requests that a node refuses.

import { type LeaderHint, RaftError } from '../../lib/errors.ts';
import { COMMAND_BYTES_MAX, MEMBERS_MAX } from '../../lib/limits.ts';
import { throwIfWildcardUrl } from '../../lib/node-url.ts';
import { suggestLargerHeap } from '../../lib/state-limit.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import type { NodeId } from '../model/brands.ts';
import type { PeerAddress } from '../model/configuration.ts';
import { type SessionPlace, validateSessionPlace } from '../model/session-command.ts';

/** Throws `usage` unless `members` are a valid cluster that includes node `id`. */
export function validateInitialMembers(id: NodeId, members: readonly PeerAddress[]): void {
  if (members.length > MEMBERS_MAX) {
    throw new RaftError('usage', `A cluster can have at most ${MEMBERS_MAX} members, not ${members.length}.`);
  }
  if (new Set(members.map((member) => member.id)).size !== members.length) {
    throw new RaftError('usage', 'Two members have the same id.', { suggestions: ['Give each node a different id.'] });
  }
  for (const { url } of members) if (url !== undefined) throwIfWildcardUrl(url);
  if (!members.some((member) => member.id === id)) {
    throw new RaftError('usage', `The members do not include this node (${id}).`, {
      suggestions: [`Add it: ${id}=http://HOST:PORT`],
    });
  }
}

/** Throws `bad-request` or `too-large` if a command, or its session id and sequence numbers, are invalid. */
export function validateClientCommand(command: Uint8Array, session: SessionPlace | undefined): void {
  if (!command?.length) {
    throw new RaftError('bad-request', 'A command must be a Uint8Array with at least one byte.');
  }
  if (command.length > COMMAND_BYTES_MAX) {
    throw new RaftError('too-large', `A command can have at most ${COMMAND_BYTES_MAX} bytes, not ${command.length}.`);
  }
  const problem = session === undefined ? undefined : validateSessionPlace(session);
  if (problem !== undefined)
    throw new RaftError('bad-request', `The session headers of the command are invalid: ${problem}.`);
}

export function createStateFullError(stateBytesMax: number, isStore: boolean): RaftError {
  const limit = `${Math.round(stateBytesMax / 2 ** 20)} MiB`;
  const heapFlag = suggestLargerHeap(stateBytesMax);
  return new RaftError('state-full', `The state has reached its limit of ${limit}. Nothing was written.`, {
    suggestions: [
      ...(isStore ? [`Find what fills the store: ${suggest('kv usage')}`] : []),
      'Delete keys, or release leases and locks, that are no longer needed.',
      ...(heapFlag === undefined ? [] : [`Or start all nodes with more memory: NODE_OPTIONS=${heapFlag}`]),
    ],
  });
}

export function createNoKnownLeaderError(lastKnownLeader: LeaderHint | undefined): RaftError {
  return new RaftError('no-leader', 'There is no leader. The request was not processed.', {
    suggestions: [suggest('status', [], 'shows the cause')],
    ...(lastKnownLeader === undefined ? {} : { leader: lastKnownLeader }),
  });
}

/** `reason` is a clause about the node. */
export function createNotReadyError(reason: string): RaftError {
  return new RaftError('unreachable', `This node is not ready: ${reason}.`, {
    suggestions: [suggest('status', [], 'shows what to do')],
  });
}
