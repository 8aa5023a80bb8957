// Validation of a server's initial members and of client commands, and the errors that several parts of the runtime
// share.

import { type LeaderHint, RaftError } from '../../lib/errors.ts';
import { COMMAND_BYTES_MAX, MEMBERS_MAX } from '../../lib/limits.ts';
import { throwIfWildcardUrl } from '../../lib/node-url.ts';
import { suggestLargerHeap } from '../../lib/state-limit.ts';
import type { LogIndex, NodeId } from '../model/brands.ts';
import type { PeerAddress } from '../model/configuration.ts';
import { type SessionPlace, validateSessionPlace } from '../model/session-command.ts';

/** Validates the initial members of a cluster, which must include node `id`. Throws a `RaftError` (`usage`). */
export function validateInitialMembers(id: NodeId, members: readonly PeerAddress[]): void {
  if (members.length > MEMBERS_MAX) {
    throw new RaftError('usage', `A cluster has at most ${MEMBERS_MAX} members, not ${members.length}.`);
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

/**
 * Validates a command and, if it has a session, its session id and sequence numbers (`place`). Throws a `RaftError`:
 * `bad-request`, `too-large`.
 */
export function validateClientCommand(command: Uint8Array, place: SessionPlace | undefined): void {
  if (command.length === 0) {
    throw new RaftError('bad-request', 'A command must have at least one byte.');
  }
  if (command.length > COMMAND_BYTES_MAX) {
    throw new RaftError('too-large', `A command has at most ${COMMAND_BYTES_MAX} bytes, not ${command.length}.`);
  }
  const problem = place === undefined ? undefined : validateSessionPlace(place);
  if (problem !== undefined)
    throw new RaftError('bad-request', `The session headers of the command are invalid: ${problem}.`);
}

/** Creates the error for a command that would grow a state that has reached its size limit. */
export function createStateFullError(stateBytesMax: number): RaftError {
  const limit = `${Math.round(stateBytesMax / 2 ** 20)} MiB`;
  const heapFlag = suggestLargerHeap(stateBytesMax);
  return new RaftError('state-full', `The state has reached its limit of ${limit}. Nothing was written.`, {
    suggestions: [
      'Delete keys, or release leases and locks, that are no longer needed.',
      ...(heapFlag === undefined ? [] : [`Or start all nodes with more memory: NODE_OPTIONS=${heapFlag}`]),
    ],
  });
}

/** Creates the error for a request that has no leader to go to. `hint` names the last known leader. */
export function createNoKnownLeaderError(hint: LeaderHint | undefined): RaftError {
  return new RaftError('no-leader', 'There is no leader. The request was not processed.', {
    suggestions: ['raft status   # shows which nodes are down'],
    ...(hint === undefined ? {} : { leader: hint }),
  });
}

export function createSnapshotUnsupportedError(): RaftError {
  return new RaftError('unsupported', 'The state machine of this cluster does not support snapshots.', {
    suggestions: ['Add snapshot() and restore() to it.'],
  });
}

export function createServerNotRunningError(): RaftError {
  return new RaftError('stopping', 'This node is not running.');
}

/** Creates the stop reason of a node that was removed from the cluster. The removal was requested, so this is not a failure. */
export function createNodeRemovedError(index: LogIndex): RaftError {
  return new RaftError('removed', `This node was removed from the cluster by the configuration at index ${index}.`, {
    suggestions: [
      'To add it again, start it with an empty data directory: raft node run --id ID --data-dir DIR --listen HOST:PORT --join URL-OF-A-MEMBER',
    ],
  });
}
