import { RaftError } from '../../lib/errors.ts';
import { MEMBERS_MAX } from '../../lib/limits.ts';
import { throwIfWildcardUrl } from '../../lib/peer-url.ts';
import { isReplaced } from '../core/abstention.ts';
import type { CoreState } from '../core/state.ts';
import { listAllMembers, type Member, type PeerAddress } from '../model/configuration.ts';
import type { Connection, LocalIdentity, PeerMemory } from '../ports.ts';
import type { MembershipRequest } from '../service.ts';
import type { ClusterLevel } from './cluster-level.ts';

/** The requested members. New ones are identified by their data directory (`incarnation`). */
export interface WantedMembers {
  readonly voters: readonly Member[];
  readonly learners: readonly Member[];
}

/** Validates a requested membership. Throws a `RaftError` (`usage`). */
export function checkMembership({ voters, learners }: MembershipRequest): void {
  const all = [...voters, ...learners];
  if (voters.length === 0) {
    throw new RaftError('usage', 'A cluster needs at least one voter.', {
      suggestions: ['Name all voters: raft config set NODE NODE NODE'],
    });
  }
  if (all.length > MEMBERS_MAX)
    throw new RaftError('usage', `A cluster has at most ${MEMBERS_MAX} members, not ${all.length}.`);
  const twice = all.find(({ id }, position) => all.findIndex((other) => other.id === id) !== position);
  if (twice !== undefined) {
    throw new RaftError('usage', `Node ${twice.id} is listed twice.`, {
      suggestions: ['Name each node once, as a voter or as a learner.'],
    });
  }
}

/**
 * Asks every new node, and every node at a new address, for its identity before anything is written. Errors:
 * `unreachable`, `configuration`, `unsupported` (also for a program that is too old); nothing has been changed then.
 */
export async function identifyMembers(
  request: MembershipRequest,
  context: {
    readonly core: CoreState;
    readonly connection: Connection;
    readonly self: LocalIdentity;
    readonly peerMemory: PeerMemory;
    readonly clusterLevel: Pick<ClusterLevel, 'current'>;
  },
): Promise<WantedMembers> {
  const known = new Map(listAllMembers(context.core.configuration).map((member) => [member.id, member]));
  const identify = async (address: PeerAddress): Promise<Member> => {
    const url = address.url ?? null;
    const member = known.get(address.id);
    if (member !== undefined && member.url === url) return member;
    // Check new addresses only: one that is already stored must not block other changes.
    if (url !== null) throwIfWildcardUrl(url);
    const found = await context.connection.identify(address);
    const incarnation = member === undefined ? null : knownIncarnation(member, context);
    checkIdentity(address, found, context.self, incarnation);
    const dispute = context.connection.transport.findDispute?.(found);
    // As a member, it would stop every node that it has known with another data directory.
    if (dispute !== undefined && isReplaced(context.core, dispute.asOf)) throw leftOver(address);
    if ((found.levelMax ?? 0) < context.clusterLevel.current) throw tooOld(address);
    return {
      id: address.id,
      url,
      incarnation: member === undefined ? found.incarnation : member.incarnation,
    };
  };
  return {
    voters: await Promise.all(request.voters.map(identify)),
    learners: await Promise.all(request.learners.map(identify)),
  };
}

function leftOver({ id, url }: PeerAddress): RaftError {
  return new RaftError(
    'configuration',
    `Node ${id} at ${url ?? 'this process'} has the data of an earlier cluster with the same flags. Nothing was changed.`,
    {
      suggestions: [
        `Start it with an empty data directory: raft node run --id ${id} --data-dir DIR --listen HOST:PORT --join URL-OF-A-MEMBER`,
      ],
    },
  );
}

function tooOld({ id, url }: PeerAddress): RaftError {
  return new RaftError(
    'unsupported',
    `Node ${id} at ${url ?? 'this process'} runs a version of raft that is too old for this cluster. Nothing was changed.`,
    { suggestions: ['Upgrade that node, and add it again.'] },
  );
}

/**
 * The incarnation of a member's data directory: from the configuration, or as the member reported it. Null if this node
 * has never been in contact with it.
 */
export function knownIncarnation(
  { id, incarnation }: Member,
  { self, peerMemory }: { readonly self: LocalIdentity; readonly peerMemory: PeerMemory },
): string | null {
  if (id === self.id) return self.incarnation;
  return incarnation ?? peerMemory.recall(id)?.incarnation ?? null;
}

/**
 * Checks that the node at an address has the expected id, belongs to this cluster and still has its data. Throws a
 * `RaftError` (`configuration`). `known` is the expected incarnation, or null if it is not known.
 */
function checkIdentity(
  wanted: PeerAddress,
  found: LocalIdentity,
  own: LocalIdentity,
  known: string | null,
): void {
  const where = wanted.url ?? 'in this process';
  if (found.id !== wanted.id) {
    throw new RaftError('configuration', `The node at ${where} is ${found.id}, not ${wanted.id}.`, {
      suggestions: [`Check the address, or use the right id: ${found.id}=${wanted.url ?? 'URL'}`],
    });
  }
  if (found.clusterId !== own.clusterId) {
    throw new RaftError(
      'configuration',
      `Node ${found.id} at ${where} belongs to another cluster (${found.clusterId}, not ${own.clusterId}).`,
      {
        suggestions: [
          `Start it with an empty data directory: raft node run --id ${found.id} --data-dir DIR --listen HOST:PORT --join URL-OF-A-MEMBER`,
        ],
      },
    );
  }
  if (known !== null && known !== found.incarnation) {
    throw new RaftError('configuration', `Node ${found.id} has lost its data, including its votes.`, {
      suggestions: [
        'Restore its data directory, if it was moved or not mounted.',
        `Or remove it: raft config remove ${found.id}   # then start it with an empty data directory and --join`,
      ],
    });
  }
}
