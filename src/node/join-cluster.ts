import type { RaftClient } from '../client/client-types.ts';
import { createLightClient } from '../client/http-client.ts';
import { buildMembershipRequest, getStableMembership, planSetMember } from '../client/protocol/membership-plan.ts';
import type { MemberStatus, NodeStatus } from '../client/protocol/schema.ts';
import { RaftError, type RaftErrorCode } from '../lib/errors.ts';
import { CLIENT_TIMEOUT_MS } from '../lib/limits.ts';
import type { Logger } from '../lib/logger.ts';
import { sleep } from '../lib/sys/sleep.ts';
import { formatTlsFlag, quoteShellArg } from '../lib/text/quote.ts';
import type { Credentials } from '../net/tls/credentials.ts';
import { canMachinesMix, describeMachine, suggestMachine, WrongMachineError } from '../raft/machine/machine-name.ts';
import type { PeerAddress } from '../raft/model/configuration.ts';
import type { MembershipRequest, MembershipResult } from '../raft/service.ts';

const RETRY_DELAY_MS = 500;

/**
 * How many times to retry while the leader reports another running node with this id. That node may just have stopped,
 * which the leader notices only after a while.
 */
const DUPLICATE_NODE_ATTEMPTS_MAX = 10;

export interface JoinOptions {
  /** Base URLs of members. */
  readonly servers: readonly string[];
  /** The voting rights to request. With `none`, the node only waits until an operator adds it. */
  readonly part: 'voter' | 'learner' | 'none';
}

export interface JoinContext {
  readonly dataDir: string;
  /** The random id of this data directory, assigned when it was created. */
  readonly incarnation: string;
  readonly credentials?: Credentials | undefined;
  readonly logger: Logger;
  /** Whether the node has ever been a member, as far as it knows. */
  hasBeenMember(): boolean;
  /**
   * Whether the node started with a log that lists it as a member. Before the node requests to join, `hasBeenMember`
   * is unreliable: the leader may already have sent it the log meant for an earlier node with the same id.
   */
  readonly wasMemberAtStartup: boolean;
  hasStopped(): boolean;
}

/**
 * Fetches the status of the first member that reports one. Errors: `unreachable`, `unsupported`, and `configuration`
 * if the cluster does not run `machine`.
 */
export async function fetchClusterStatus(
  servers: readonly string[],
  machine: string,
  credentials: Credentials | undefined,
): Promise<NodeStatus> {
  const client = createLightClient({ servers, credentials, serverTimeoutMs: CLIENT_TIMEOUT_MS });
  const deadlineAtMs = performance.now() + CLIENT_TIMEOUT_MS;
  try {
    for (;;) {
      const reports = await client.statusAll();
      for (const report of reports) if (report.type === 'status') return requireJoinableCluster(report.status, machine);
      // A starting member responds, but does not report its cluster yet.
      const startingMember = reports.find((report) => report.type === 'no-status');
      // Retry until the deadline: the members may have been started at the same time as this node.
      if (performance.now() > deadlineAtMs)
        throw (
          startingMember?.error ??
          new RaftError('unreachable', 'None of the nodes in --join answered.', {
            suggestions: ['Check the addresses, and that the nodes are running.'],
          })
        );
      await sleep(RETRY_DELAY_MS);
    }
  } finally {
    client.close();
  }
}

function requireJoinableCluster(status: NodeStatus, machine: string): NodeStatus {
  if (canMachinesMix(status.machine, machine)) return status;
  throw new WrongMachineError(
    `The cluster runs ${describeMachine(status.machine)}, so a node with ${describeMachine(machine)} cannot join it.`,
    suggestMachine(status.machine),
  );
}

/**
 * Adds this node to the cluster, unless it is already a member: first as a learner, then as a voter once it has
 * caught up. Retries while another change is in progress or no leader responds, until the node stops. A node that was
 * removed does not rejoin. Errors: those of `RaftService.changeConfiguration`, `removed`, `configuration` if the
 * member's data is lost, and `already-running`.
 */
export async function joinCluster(
  { servers, part }: JoinOptions,
  self: PeerAddress,
  context: JoinContext,
): Promise<void> {
  if (part === 'none') {
    const flags = `--server ${servers.join(',')}${formatTlsFlag(context.credentials?.files)}`;
    context.logger.info(`waiting to be added: raft config add ${self.url} ${flags}`);
    return;
  }
  const client = createLightClient({ servers, credentials: context.credentials });
  const joiner = new ClusterJoiner(client, { servers, part }, self, context);
  try {
    const result = await retryJoin(joiner, context);
    if (result === 'left-out') joiner.throwIfNeverMember();
  } finally {
    client.close();
  }
}

async function retryJoin(joiner: ClusterJoiner, context: JoinContext): Promise<JoinResult> {
  let hasWarned = false;
  for (;;) {
    try {
      return await joiner.tryOnce();
    } catch (error) {
      if (!isTransientError(error) || context.hasStopped()) throw error;
      if ((error.code === 'unreachable' || error.code === 'no-leader') && !hasWarned) {
        context.logger.warn(`${error.message} This node keeps trying to join.`);
        hasWarned = true;
      }
      await sleep(RETRY_DELAY_MS);
      // The node may have learned of its removal in the meantime, and stopped.
      if (context.hasStopped()) throw error;
    }
  }
}

/** `left-out`: the node is not a member and did not ask to join, because it may have been removed on purpose. */
type JoinResult = 'done' | 'left-out';

/** Makes one attempt to join at a time, and remembers the outcomes of earlier attempts. */
class ClusterJoiner {
  readonly #client: RaftClient;
  readonly #servers: readonly string[];
  readonly #wantedSuffrage: 'voter' | 'learner';
  readonly #self: PeerAddress;
  readonly #context: JoinContext;
  /** The configuration index at the time of the first attempt whose outcome is unknown. */
  #unknownOutcomeConfigIndex: number | undefined;
  #hasRequestedJoin = false;
  /** Whether a leader has reported a committed configuration that includes this node. */
  #wasSeenAsMember = false;
  /**
   * Whether the last join request failed with `unreachable`, which is how the cluster gives up on a node that catches
   * up too slowly. The node's absence from the configuration is then not a removal.
   */
  #hasCatchUpFailed = false;
  #lastSeenConfigIndex = 0;
  #duplicateNodeAttempts = 0;

  constructor(
    client: RaftClient,
    { servers, part }: JoinOptions & { readonly part: 'voter' | 'learner' },
    self: PeerAddress,
    context: JoinContext,
  ) {
    this.#client = client;
    this.#servers = servers;
    this.#wantedSuffrage = part;
    this.#self = self;
    this.#context = context;
  }

  async tryOnce(): Promise<JoinResult> {
    const { logger } = this.#context;
    const { url } = await this.#client.leader();
    const status = await this.#client.status(url);
    const member = status.members.find(({ id }) => id === this.#self.id);
    if (member !== undefined) this.#requireSameDataDirectory(member);
    // `part` is the member's suffrage (voting rights).
    if (member?.part === 'voter' && !this.#context.hasBeenMember()) this.#warnInitialMemberCannotVote(member);
    const hasWantedSuffrage = member?.part === this.#wantedSuffrage;
    if (hasWantedSuffrage && !this.#hasRequestedJoin) return 'done';
    const targetMembership = planSetMember(getStableMembership(status), this.#self, this.#wantedSuffrage);
    // `getStableMembership` throws if a change is in progress, so this configuration is committed.
    this.#lastSeenConfigIndex = status.configuration.index;
    // An earlier request has taken effect, although its response was lost, for example in a leader change.
    if (hasWantedSuffrage) return this.#reportJoined(status.configuration.index);
    if (member !== undefined) this.#wasSeenAsMember = true;
    else if (this.#mayHaveBeenRemoved()) return 'left-out';
    logger.info(`asking ${url} to make this node a ${this.#wantedSuffrage}`);
    const { index } = await this.#requestChange(buildMembershipRequest(status, targetMembership, /* isForced */ false));
    return this.#reportJoined(index);
  }

  #reportJoined(configIndex: number): JoinResult {
    this.#context.logger.info(`this node is now a ${this.#wantedSuffrage} (configuration ${configIndex})`);
    return 'done';
  }

  /**
   * Throws if the member with this node's id has a different data directory (incarnation). If the leader still hears
   * from that member (`isHeard`), it runs elsewhere. Otherwise this node has lost its data and its votes. Only the
   * operator can decide what to do then, because the disk may just not be mounted.
   */
  #requireSameDataDirectory({ id, url, incarnation, isHeard }: MemberStatus): void {
    const { dataDir } = this.#context;
    if (incarnation === null || incarnation === this.#context.incarnation) return;
    if (isHeard !== true) {
      throw new RaftError(
        'configuration',
        `Node ${id} is already a member, but ${dataDir} does not have its data. Without its data, it must not vote.`,
        {
          suggestions: [
            'Restore the data directory, if it was moved or not mounted.',
            `Or copy everything from the other nodes: ${this.#suggestRejoin()}`,
          ],
        },
      );
    }
    const isDuplicateConfirmed = ++this.#duplicateNodeAttempts > DUPLICATE_NODE_ATTEMPTS_MAX;
    throw new RaftError(
      // `answered-no` is a transient code, so the caller retries.
      isDuplicateConfirmed ? 'already-running' : 'answered-no',
      `Another process is running as node ${id} at ${url}.`,
      { suggestions: ['Start this node with an --id that is not in use, and an empty --data-dir.'] },
    );
  }

  /** An initial voter that was first started with `--join` lacks the initial configuration, so it cannot vote. */
  #warnInitialMemberCannotVote({ id }: MemberStatus): void {
    this.#context.logger.warn(
      `Node ${id} is an initial member, but was started with --join, not with --peers. It cannot vote until it joins as a new member. Stop it, then: ${this.#suggestRejoin()}`,
    );
  }

  #suggestRejoin(): string {
    return `raft node rejoin --data-dir ${quoteShellArg(this.#context.dataDir)} --server ${this.#servers.join(',')}`;
  }

  /** Reports a `left-out` result as an error, unless the node knows that it was a member: its peers then notify it. */
  throwIfNeverMember(): void {
    if (this.#context.hasBeenMember()) return;
    if (this.#wasSeenAsMember) {
      throw new RaftError(
        'removed',
        `This node was removed from the cluster by the configuration at index ${this.#lastSeenConfigIndex}.`,
      );
    }
    throw new RaftError(
      'outcome-unknown',
      `The outcome of the join is unknown, and this node is not in the configuration at index ${this.#lastSeenConfigIndex}. It may have been removed.`,
      { suggestions: ['raft config get   # lists the members', 'Restart the node to join again.'] },
    );
  }

  /**
   * Whether a removal may explain why this node is missing from the configuration. After an attempt with an
   * unknown outcome, a changed configuration index may mean that the node was added and then removed.
   */
  #mayHaveBeenRemoved(): boolean {
    if (this.#hasCatchUpFailed) return false;
    if (this.#wasSeenAsMember) return true;
    if (this.#unknownOutcomeConfigIndex !== undefined)
      return this.#unknownOutcomeConfigIndex !== this.#lastSeenConfigIndex;
    return this.#hasRequestedJoin ? this.#context.hasBeenMember() : this.#context.wasMemberAtStartup;
  }

  async #requestChange(request: MembershipRequest): Promise<MembershipResult> {
    this.#hasCatchUpFailed = false;
    this.#hasRequestedJoin = true;
    try {
      return await this.#client.changeConfiguration(request);
    } catch (error) {
      this.#hasCatchUpFailed = error instanceof RaftError && error.code === 'unreachable';
      if (error instanceof RaftError && error.code === 'outcome-unknown')
        this.#unknownOutcomeConfigIndex ??= this.#lastSeenConfigIndex;
      throw error;
    }
  }
}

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

function isTransientError(error: unknown): error is RaftError {
  return error instanceof RaftError && TRANSIENT_CODES.has(error.code);
}
