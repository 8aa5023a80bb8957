import type { HostPort } from '../../client/addresses.ts';
import type { RaftClient } from '../../client/client-types.ts';
import { createLightClient } from '../../client/http-client.ts';
import type { MembershipView } from '../../client/protocol/membership-plan.ts';
import { buildMembershipRequest, getStableMembership, planSetMember } from '../../client/protocol/membership-plan.ts';
import { REMOVED_REASON } from '../../client/protocol/schema.ts';
import { RaftError, type RaftErrorCode, toRaftError } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import { sleep } from '../../lib/sys/sleep.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import type { Credentials } from '../../net/tls/credentials.ts';
import type { Server } from '../../raft/server.ts';
import { skipOwnAddresses } from '../host-addresses.ts';
import { joinsAutomatically, type Seeds } from './decide.ts';
import {
  decideJoinStep,
  isRemovalFinal,
  type JoinState,
  type JoinSuffrage,
  type Obstacle,
  type Wait,
} from './decide-step.ts';
import { findLeader } from './survey.ts';
import type { WaitReason } from './wait-reason.ts';

const POLL_MS = 250;

/** A removed node may be forgotten, and ask for months. */
const REMOVED_POLL_MS = 1_000;

/** How long the leader may report another running node with this id. It takes a while to notice that one has stopped. */
const DUPLICATE_NODE_WAIT_MS = 5_000;

/**
 * Error codes worth retrying: another change is in progress, the leader was lost during the request, or no member
 * responds because the whole cluster is starting. `unreachable` does not mean a wrong address here: a node with an
 * empty directory has already reached a member in `fetchClusterStatus`.
 */
const TRANSIENT_CODES: ReadonlySet<RaftErrorCode> = new Set([
  'change-in-progress',
  'answered-no',
  'outcome-unknown',
  'no-leader',
  'not-leader',
  'stopping',
  'unreachable',
]);

export interface JoinContext extends Omit<JoinState, 'own' | 'incarnation'> {
  readonly server: Pick<Server, 'id' | 'status' | 'ready' | 'isRunning' | 'stopped'>;
  readonly url: string;
  readonly listen: HostPort;
  readonly dataDir: string;
  readonly identity: { readonly clusterId: string; readonly incarnation: string };
  /** Base URLs of members. */
  readonly servers: readonly string[];
  /** Set under `--auto-join`, which has its own search for the leader, and never gives up. */
  readonly seeds: Seeds | undefined;
  readonly waitReason: WaitReason;
  readonly credentials: Credentials | undefined;
  readonly logger: Logger;
  onAdded(index: number): Promise<void>;
}

/** The one loop that makes a running node a member, or finds out that its data directory cannot be one. */
export class ClusterJoin {
  readonly #context: JoinContext;
  readonly #stopController = new AbortController();
  #addedAt: number | undefined;
  /** The configuration index at the time of a request to be added whose outcome is unknown. */
  #maybeAddedAt: number | undefined;
  #duplicateSinceMs: number | undefined;
  #hasSavedJoin: boolean;

  constructor(context: JoinContext) {
    this.#context = context;
    this.#addedAt = context.addedAt;
    this.#hasSavedJoin = context.wanted !== undefined;
    context.waitReason.text = 'it is looking for the leader';
    void context.server.stopped.then(() => this.#stopController.abort());
  }

  /**
   * Resolves once the leader lists this directory in the wanted role, or with an obstacle that only a rejoin removes.
   * Rejects when the server stops. Without `--auto-join`, it also rejects with `removed`, `configuration` if the
   * member's data is lost, `already-running`, and the errors of `RaftService.changeConfiguration`.
   */
  async run(): Promise<Obstacle | undefined> {
    const { server, seeds, waitReason } = this.#context;
    for (;;) {
      try {
        const result = await this.#advance();
        if (result?.type !== 'wait') return result;
        // After the run has ended, the reason belongs to whatever the node does next.
        if (server.isRunning) waitReason.report(result.reason, 'info', result.advice);
      } catch (thrown) {
        const { code, message } = toRaftError(thrown);
        if (!server.isRunning || (!joinsAutomatically(seeds) && !TRANSIENT_CODES.has(code))) throw thrown;
        const isConflict = code === 'change-in-progress' || code === 'answered-no';
        waitReason.report(describeFailedAttempt(message), isConflict ? 'info' : 'warn');
      }
      await sleep(POLL_MS, this.#stopController.signal);
    }
  }

  /** Takes steps until the node has to wait. Returns undefined if it has joined. */
  async #advance(): Promise<Wait | Obstacle | undefined> {
    const { server, identity, wanted, seeds, waitReason, logger } = this.#context;
    const { incarnation } = identity;
    const found = await this.#findLeader();
    if (found.type === 'wait') return found;
    const leader = found.status;
    const addedAt = this.#addedAt ?? this.#maybeAddedAt;
    const step = decideJoinStep({ ...this.#context, own: server.status(), incarnation, addedAt }, leader);
    switch (step.type) {
      case 'wait':
        return step;
      case 'request':
        await this.#request(leader, step.suffrage);
        return await this.#advance();
      case 'done':
        this.#hasSavedJoin = false;
        waitReason.text = undefined;
        if (wanted !== undefined)
          logger.info(`this node is now a ${step.suffrage} (configuration ${leader.configuration.index})`);
        return undefined;
      default:
        if (!joinsAutomatically(seeds)) return this.#leaveToOperator(step, leader);
        if (step.type !== 'removed' || !isRemovalFinal(this.#hasSavedJoin, this.#addedAt)) return step;
        await sleep(REMOVED_POLL_MS, this.#stopController.signal);
        return { type: 'wait', reason: REMOVED_REASON, advice: this.#adviseRemovedNode(leader) };
    }
  }

  async #findLeader(): Promise<{ readonly type: 'leader'; readonly status: MembershipView } | Wait> {
    const { server, servers, seeds, dataDir, identity, credentials } = this.#context;
    // A ready node has applied all that the leader has committed, so it need not ask.
    const isReady = await server.ready({ timeoutMs: POLL_MS }).then(
      () => true,
      () => false,
    );
    const own = server.status();
    if (isReady && own.lastApplied >= (this.#addedAt ?? 0)) return { type: 'leader', status: own };
    const volume = { ...identity, id: server.id, dataDir, state: 'running' } as const;
    if (joinsAutomatically(seeds)) return await findLeader(volume, seeds, credentials, [...servers, ...listUrls(own)]);
    using client = await this.#connect(own);
    const { url } = await client.leader({ signal: this.#stopController.signal });
    return { type: 'leader', status: await client.status(url) };
  }

  async #request(leader: MembershipView, suffrage: JoinSuffrage): Promise<void> {
    const { server, url, onAdded } = this.#context;
    const members = planSetMember(getStableMembership(leader), { id: server.id, url }, suffrage);
    const request = buildMembershipRequest(leader, members, /* isForced */ false);
    using client = await this.#connect(leader);
    try {
      const { index } = await client.changeConfiguration(request, { signal: this.#stopController.signal });
      this.#addedAt = index;
      if (suffrage === 'learner' && server.isRunning) await onAdded(index);
    } catch (error) {
      if (toRaftError(error).code === 'outcome-unknown') this.#maybeAddedAt ??= leader.configuration.index;
      throw error;
    }
  }

  async #connect(view: MembershipView): Promise<RaftClient> {
    const { servers, listen, identity, credentials } = this.#context;
    return createLightClient({
      servers: [...new Set([...(await skipOwnAddresses(servers, listen)), ...listUrls(view)])],
      clusterId: identity.clusterId,
      credentials,
      isDirectOnly: true,
    });
  }

  #adviseRemovedNode(leader: MembershipView): string {
    const { server, url } = this.#context;
    const add = suggest('config add', [`${server.id}=${url}`, { server: listUrls(leader).join(',') }]);
    return `It stays out, also after a restart. To add it again, give it an empty data directory, or run: ${add}`;
  }

  #leaveToOperator(obstacle: Obstacle, { configuration }: MembershipView): Wait | Obstacle {
    const { server, dataDir, servers, wanted, waitReason, logger } = this.#context;
    const rejoin = suggest('node rejoin', [{ 'data-dir': dataDir, server: servers.join(',') }]);
    switch (obstacle.type) {
      case 'removed': {
        // A former member stops by itself after a while. Until then, `raft config add` can bring it back.
        if (wanted === undefined || server.status().isMember) return { type: 'wait', reason: REMOVED_REASON };
        throw createRemovalError(configuration.index, this.#addedAt !== undefined || this.#maybeAddedAt === undefined);
      }
      case 'outdated':
        waitReason.text = `it cannot vote until it joins as a new member. Stop it, then: ${rejoin}`;
        logger.warn(
          `Node ${server.id} has lost data, or is an initial member that was started with --join, so ${waitReason.text}`,
        );
        return obstacle;
      case 'replaced': {
        const { id, url, isHeard } = obstacle.member;
        if (isHeard !== true) throw createLostDataError(id, dataDir, rejoin);
        this.#duplicateSinceMs ??= performance.now();
        if (performance.now() - this.#duplicateSinceMs < DUPLICATE_NODE_WAIT_MS)
          return { type: 'wait', reason: `the leader still hears from another node ${id}` };
        throw new RaftError('already-running', `Another process is running as node ${id} at ${url}.`, {
          suggestions: ['Start this node with an --id that is not in use, and an empty --data-dir.'],
        });
      }
    }
  }
}

/** Turns an error message into a reason to wait. */
export function describeFailedAttempt(message: string): string {
  return `it cannot join yet. ${message.replace(/\.$/, '')}`;
}

function listUrls({ members }: MembershipView): readonly string[] {
  return members.flatMap(({ url }) => url ?? []);
}

function createRemovalError(index: number, isCertain: boolean): RaftError {
  if (isCertain)
    return new RaftError('removed', `This node was removed from the cluster by the configuration at index ${index}.`);
  return new RaftError(
    'outcome-unknown',
    `The outcome of the join is unknown, and this node is not in the configuration at index ${index}. It may have been removed.`,
    { suggestions: [suggest('config get', [], 'lists the members'), 'Restart the node to join again.'] },
  );
}

/** Only the operator can decide what to do, because the disk may just not be mounted. */
function createLostDataError(id: string, dataDir: string, rejoinCommand: string): RaftError {
  return new RaftError(
    'configuration',
    `Node ${id} is already a member, but ${dataDir} does not have its data. Without its data, it must not vote.`,
    {
      suggestions: [
        'Restore the data directory, if it was moved or not mounted.',
        `Or copy everything from the other nodes: ${rejoinCommand}`,
      ],
    },
  );
}
