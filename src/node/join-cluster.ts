import { createClient } from '../client/client.ts';
import type { RaftClient } from '../client/client-types.ts';
import {
  buildMembershipRequest,
  getStableMembership,
  planSetMember,
} from '../client/protocol/membership-plan.ts';
import type { MemberStatus } from '../client/protocol/schema.ts';
import { RaftError, type RaftErrorCode } from '../lib/errors.ts';
import { CLIENT_TIMEOUT_MS } from '../lib/limits.ts';
import type { Logger } from '../lib/logger.ts';
import { sleep } from '../lib/sys/sleep.ts';
import { formatTlsFlag, quoteShellArg } from '../lib/text/shell-word.ts';
import type { Credentials } from '../net/tls/credentials.ts';
import type { PeerAddress } from '../raft/model/configuration.ts';
import type { MembershipRequest, MembershipResult } from '../raft/service.ts';

/** How long to wait between two attempts, in milliseconds. */
const RETRY_MS = 500;

/** For a while, a leader counts a stopped process as running. After this many attempts, it really runs. */
const HEARD_ATTEMPTS = 10;

export interface JoinOptions {
  /** Base URLs of members. */
  readonly servers: readonly string[];
  /** `none`: the node does not ask to join, but waits until it is added. */
  readonly part: 'voter' | 'learner' | 'none';
}

export interface JoinContext {
  readonly dataDir: string;
  /** Of the data directory. */
  readonly incarnation: string;
  readonly credentials?: Credentials | undefined;
  readonly logger: Logger;
  /** Whether the node has ever been a member, as far as it knows. */
  hasBeenMember(): boolean;
  /** Whether it was a member when it started. Before it asks, the leader may still send it the log of its predecessor. */
  readonly wasMember: boolean;
  /** Whether the node has stopped. */
  isOver(): boolean;
}

/** Asks members for the id of their cluster. Errors: `unreachable`, `unsupported`. */
export async function findClusterId(
  { servers }: JoinOptions,
  credentials: Credentials | undefined,
): Promise<string> {
  const client = createClient({ servers, credentials, serverTimeoutMs: CLIENT_TIMEOUT_MS });
  const deadlineMs = performance.now() + CLIENT_TIMEOUT_MS;
  try {
    for (;;) {
      const reports = await client.statusAll();
      for (const report of reports) if (report.type === 'status') return report.status.clusterId;
      // A starting member answers, but does not report its cluster yet.
      const starting = reports.find((report) => report.type === 'no-status');
      // They may have been started together with this one.
      if (performance.now() > deadlineMs)
        throw (
          starting?.error ??
          new RaftError('unreachable', 'None of the nodes in --join answered.', {
            suggestions: ['Check the addresses, and that the nodes are running.'],
          })
        );
      await sleep(RETRY_MS);
    }
  } finally {
    client.close();
  }
}

/**
 * Adds a node to the cluster, unless it is a member already: first as a learner, and as a voter once it has caught up.
 * Retries during other changes, and while there is no leader or no answer, until the node stops. A node that was
 * removed does not ask again. Errors: those of `RaftService.changeConfiguration`, `removed`, `configuration` if the data
 * of the member is lost, and `already-running`.
 */
export async function joinCluster(
  { servers, part }: JoinOptions,
  self: PeerAddress,
  context: JoinContext,
): Promise<void> {
  if (part === 'none') {
    const place = `--server ${servers.join(',')}${formatTlsFlag(context.credentials?.files)}`;
    context.logger.info(`waiting to be added: raft config add ${self.url} ${place}`);
    return;
  }
  const client = createClient({ servers, credentials: context.credentials });
  const attempts = new JoinAttempts(client, { servers, part }, self, context);
  try {
    const step = await untilDecided(attempts, context);
    if (step === 'left-out') attempts.endLeftOut();
  } finally {
    client.close();
  }
}

async function untilDecided(attempts: JoinAttempts, context: JoinContext): Promise<JoinResult> {
  let isTold = false;
  for (;;) {
    try {
      return await attempts.tryOnce();
    } catch (error) {
      if (!isPassing(error) || context.isOver()) throw error;
      if (error.code === 'unreachable' && !isTold) {
        context.logger.warn(`${error.message} This node keeps trying to join.`);
        isTold = true;
      }
      await sleep(RETRY_MS);
      // The node may have learnt of its removal meanwhile, and stopped.
      if (context.isOver()) throw error;
    }
  }
}

/** The result of an attempt. `left-out`: the node is not a member, and may have been removed on purpose. */
type JoinResult = 'done' | 'left-out';

/** A node's attempts to join, and what is known about the earlier ones. */
class JoinAttempts {
  readonly #client: RaftClient;
  readonly #servers: readonly string[];
  readonly #part: 'voter' | 'learner';
  readonly #self: PeerAddress;
  readonly #context: JoinContext;
  /** The index of the configuration at the first attempt whose outcome is unknown. */
  #inDoubtSince: number | undefined;
  #hasAsked = false;
  /** Whether a leader has reported a committed configuration with the node. */
  #wasSeen = false;
  /** The cluster has given up adding the node, because it was too slow. So it is no member, but was not removed. */
  #wasTooSlow = false;
  /** The index of the last configuration that a leader has reported. */
  #latest = 0;
  #heardElsewhere = 0;

  constructor(
    client: RaftClient,
    { servers, part }: JoinOptions & { readonly part: 'voter' | 'learner' },
    self: PeerAddress,
    context: JoinContext,
  ) {
    this.#client = client;
    this.#servers = servers;
    this.#part = part;
    this.#self = self;
    this.#context = context;
  }

  async tryOnce(): Promise<JoinResult> {
    const { logger } = this.#context;
    const { url } = await this.#client.leader();
    const status = await this.#client.status(url);
    const known = status.members.find(({ id }) => id === this.#self.id);
    if (known !== undefined) this.#requireOwnData(known);
    if (known?.part === 'voter' && !this.#context.hasBeenMember()) this.#warnWithoutVote(known);
    if (known?.part === this.#part) return 'done';
    const wanted = planSetMember(getStableMembership(status), this.#self, this.#part);
    // No change is in progress, so this configuration is committed.
    this.#latest = status.configuration.index;
    if (known !== undefined) this.#wasSeen = true;
    else if (this.#mayHaveBeenRemoved()) return 'left-out';
    logger.info(`asking ${url} to make this node a ${this.#part}`);
    const { index } = await this.#ask(buildMembershipRequest(status, wanted, false));
    logger.info(`this node is now a ${this.#part} (configuration ${index})`);
    return 'done';
  }

  /**
   * Refuses if the member with the node's id has another data directory: its votes are lost, or it runs elsewhere. Only the
   * operator knows, because a disk may not be mounted.
   */
  #requireOwnData({ id, url, incarnation, isHeard }: MemberStatus): void {
    const { dataDir } = this.#context;
    if (incarnation === null || incarnation === this.#context.incarnation) return;
    if (isHeard !== true) {
      throw new RaftError(
        'configuration',
        `Node ${id} is already a member, but ${dataDir} does not have its data. Without its data, it must not vote.`,
        {
          suggestions: [
            'Restore the data directory, if it was moved or not mounted.',
            `Or copy everything from the other nodes: ${this.#rejoin()}`,
          ],
        },
      );
    }
    const isRunning = ++this.#heardElsewhere > HEARD_ATTEMPTS;
    throw new RaftError(
      isRunning ? 'already-running' : 'answered-no',
      `Another process runs as node ${id} at ${url}.`,
      { suggestions: ['Start this node with an --id that is not in use, and an empty --data-dir.'] },
    );
  }

  /** A voter of the initial configuration that has never run is expected to know that configuration. */
  #warnWithoutVote({ id }: MemberStatus): void {
    this.#context.logger.warn(
      `Node ${id} is an initial member, but was started with --join, not with --peers. It has no vote until it joins as a new member. Stop it, then: ${this.#rejoin()}`,
    );
  }

  #rejoin(): string {
    return `raft node rejoin --data-dir ${quoteShellArg(this.#context.dataDir)} --server ${this.#servers.join(',')}`;
  }

  /**
   * A node that knows it was a member learns of its removal from the others. A node without data never would, so it
   * stops here.
   */
  endLeftOut(): void {
    if (this.#context.hasBeenMember()) return;
    if (this.#wasSeen) {
      throw new RaftError(
        'removed',
        `This node was removed from the cluster by the configuration at index ${this.#latest}.`,
      );
    }
    throw new RaftError(
      'outcome-unknown',
      `The outcome of the join is unknown, and this node is not in the configuration at index ${this.#latest}. It may have been removed.`,
      {
        suggestions: ['raft config get   # lists the members', 'To join again, start the node again.'],
      },
    );
  }

  /**
   * If the outcome of an earlier attempt is unknown, it certainly had no effect only while the configuration is still
   * the same.
   */
  #mayHaveBeenRemoved(): boolean {
    if (this.#wasTooSlow) return false;
    if (this.#wasSeen) return true;
    if (this.#inDoubtSince !== undefined) return this.#inDoubtSince !== this.#latest;
    return this.#hasAsked ? this.#context.hasBeenMember() : this.#context.wasMember;
  }

  async #ask(request: MembershipRequest): Promise<MembershipResult> {
    this.#wasTooSlow = false;
    this.#hasAsked = true;
    try {
      return await this.#client.changeConfiguration(request);
    } catch (error) {
      this.#wasTooSlow = error instanceof RaftError && error.code === 'unreachable';
      if (error instanceof RaftError && error.code === 'outcome-unknown') this.#inDoubtSince ??= this.#latest;
      throw error;
    }
  }
}

/**
 * Errors after which to try again: another change is in progress, the leader was lost during the request, or no member
 * answers because the whole cluster is starting. The address is right in that case: a node with an empty directory has
 * checked it before.
 */
const PASSING: ReadonlySet<RaftErrorCode> = new Set([
  'change-in-progress',
  'answered-no',
  'outcome-unknown',
  'no-leader',
  'not-leader',
  'stopping',
  'unreachable',
]);

function isPassing(error: unknown): error is RaftError {
  return error instanceof RaftError && PASSING.has(error.code);
}
