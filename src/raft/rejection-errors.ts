// Converts the core's reasons for rejecting a request into errors for clients.

import { ChangeInProgressError, type LeaderHint, RaftError } from '../lib/errors.ts';
import { pluralize } from '../lib/text/pluralize.ts';
import { suggest } from '../lib/text/suggestion.ts';
import type { ChangeRefusal, RejectReason, TransferRejectReason } from './core/effects.ts';
import type { CoreView } from './core/state.ts';
import { listAllMembers, type Member } from './model/configuration.ts';

export function getLeaderHint(core: CoreView): LeaderHint | undefined {
  if (core.leaderId === null) return undefined;
  const url = listAllMembers(core.configuration).find(({ id }) => id === core.leaderId)?.url ?? null;
  return { id: core.leaderId, ...(url === null ? {} : { url }) };
}

/** Creates the error for a command or read that was definitely not executed. */
export function createRejectionError(reason: RejectReason, leader?: LeaderHint): RaftError {
  switch (reason) {
    case 'not-leader':
      return new RaftError('not-leader', 'This node is not the leader. The request was not processed.', {
        suggestions: [suggest('leader show', [], 'shows where to send it')],
        ...(leader && { leader }),
      });
    case 'overwritten':
      return new RaftError('no-leader', 'The leader changed before the command was committed, so it was not applied.', {
        suggestions: ['Send it again.'],
      });
    case 'too-many':
      return new RaftError('too-many', 'The leader has too many pending requests. This one was refused.', {
        suggestions: ['Retry later, and send fewer requests at a time.'],
      });
    // Clients of every release know that `disk-full` means "not applied".
    case 'files-lost':
      return new RaftError(
        'disk-full',
        'Too few nodes can store this, because data files were deleted or replaced. Nothing was written.',
        {
          suggestions: [suggest('status', [], 'shows which nodes, and what to do before you stop any')],
        },
      );
    case 'disk-full':
      return new RaftError(
        'disk-full',
        'A majority of the nodes have too little free disk space for this. Nothing was written.',
        {
          suggestions: [
            suggest('status', [], 'shows which nodes'),
            'Free up disk space (df -h) or inodes (df -i) on those nodes. In the key-value store, deletes work until a disk is completely full.',
          ],
        },
      );
  }
}

export function createChangeRejectionError(refusal: ChangeRefusal, leader?: LeaderHint): RaftError {
  switch (refusal.reason) {
    case 'not-leader':
      return createRejectionError('not-leader', leader);
    case 'change-in-progress':
      return new ChangeInProgressError(
        'Another membership change is in progress. This one was not started.',
        { voters: refusal.target.voters.map(toAddress), learners: refusal.target.learners.map(toAddress) },
        { suggestions: [suggest('config get', [], 'shows its progress')] },
      );
    // The request named a configuration index (`expectIndex`) that is no longer the latest.
    case 'expectation-failed':
      return new RaftError(
        'answered-no',
        `The configuration has changed: its index is now ${refusal.index}. This change was not made.`,
        { suggestions: [suggest('config get', [], 'shows the current members')] },
      );
    case 'quorum-at-risk':
      return new RaftError(
        'quorum-at-risk',
        `The new voters would have no majority: the leader cannot reach ${refusal.silent.join(', ')}, ` +
          `and ${pluralize(refusal.quorum, 'voter')} ${refusal.quorum === 1 ? 'is' : 'are'} needed. Nothing was changed.`,
        {
          suggestions: [
            'Start the unreachable nodes, or omit them.',
            'To change the members anyway, add --force. The cluster may then stop serving.',
          ],
        },
      );
    // An operator has announced that these nodes will be stopped (`raft node may-stop`).
    case 'stop-reserved':
      return createStopReservedError(refusal.reserved);
    case 'catch-up-failed':
      return new RaftError(
        'unreachable',
        `The new voters ${refusal.behind.join(', ')} did not catch up in time, or do not answer. The voters are unchanged.`,
        { suggestions: [suggest('status', [], 'shows whether they are running')] },
      );
    case 'proof-failed':
      return new RaftError(
        'unreachable',
        `The new voters ${refusal.unproven.join(', ')} have not shown that they compute the leader's results. The voters are unchanged.`,
        {
          suggestions: [
            'Read their output, and give them the code of the leader. To promote them anyway, add --force.',
          ],
        },
      );
  }
}

function toAddress({ id, url }: Member): Pick<Member, 'id' | 'url'> {
  return { id, url };
}

export function createTransferRejectionError(reason: TransferRejectReason, leader?: LeaderHint): RaftError {
  switch (reason) {
    case 'not-leader':
      return createRejectionError('not-leader', leader);
    case 'transfer-in-progress':
      return new RaftError('change-in-progress', 'A leadership transfer is already in progress.', {
        suggestions: [suggest('leader show')],
      });
    case 'no-such-voter':
      return new RaftError(
        'usage',
        'Leadership cannot be transferred: the target is not a voter, or there is no other voter.',
        { suggestions: [suggest('config get', [], 'lists the voters')] },
      );
    case 'timed-out':
      return new RaftError('unreachable', 'The other node did not take over within an election timeout.', {
        suggestions: [suggest('status', [], 'shows the leader, and how far each node is behind')],
      });
  }
}

function createStopReservedError(reservedIds: readonly string[]): RaftError {
  const reasons = reservedIds.map((id) => `node ${id} is reserved for a restart`).join(', ');
  return new RaftError('quorum-at-risk', `The new voters could lose their majority: ${reasons}. Nothing was changed.`, {
    suggestions: [
      ...reservedIds.map((id) => suggest('node may-stop', [id, { release: true }], 'if that is no longer needed')),
      'To change the members anyway, add --force. The cluster may then stop serving.',
    ],
  });
}
